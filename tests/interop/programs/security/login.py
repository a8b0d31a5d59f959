"""librdkafka for security.py: login.py BOOTSTRAP PASSWORD PAUSE_MS MECHANISM..."""
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaError, Producer

bootstrap, password, pause_ms, *mechanisms = sys.argv[1:]


def options(mechanism):
    common = {"bootstrap.servers": bootstrap, "ssl.ca.location": "tls/nodes-ca.crt"}
    if mechanism == "certificate":
        return {**common, "security.protocol": "SSL", "ssl.certificate.location": "tls/client-billing/client.crt",
                "ssl.key.location": "tls/client-billing/client.key"}
    secret = {"oauth_cb": lambda _: (open("token").read(), time.time() + 3000)} if mechanism == "OAUTHBEARER" else \
        {"sasl.username": "billing", "sasl.password": password}
    return {**common, "security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, **secret}


def send(producer, topic, value):
    errors = []
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error and error.code()))
    producer.flush()
    return errors[0]


def work(mechanism):
    value = uuid.uuid4().hex
    producer = Producer({**options(mechanism), "enable.idempotence": True})
    assert send(producer, "payments", "first") is None
    time.sleep(int(pause_ms) / 1000)
    assert send(producer, "payments", value) is None
    assert send(producer, "cards", value) == KafkaError.TOPIC_AUTHORIZATION_FAILED
    consumer = Consumer({**options(mechanism), "group.id": "billing" + value, "auto.offset.reset": "earliest"})
    consumer.subscribe(["payments"])
    while consumer.poll(120).value() != value.encode():
        pass
    consumer.close()
    return "ok " + mechanism


print(*ThreadPoolExecutor(len(mechanisms)).map(work, mechanisms), sep="\n")
codes = []
stranger = Producer({**options(mechanisms[0]), "sasl.password": "wrong", "error_cb": lambda error: codes.append(error.code())})
while KafkaError._AUTHENTICATION not in codes:
    stranger.poll(1)
print("ok wrong password")
del stranger  # Its threads keep reconnecting, and must end before the exit frees the state of OpenSSL.
