// Uses Confluent's Node.js client for the REST Proxy, and prints what it got as JSON: client.js URL
const { promisify } = require("util");
const KafkaRest = require("kafka-rest");

const call = (object, method, ...args) => promisify(object[method]).call(object, ...args);

async function main() {
  const kafka = new KafkaRest({ url: process.argv[2] });
  const plain = kafka.topic("plain");
  const users = kafka.topic("users");
  const schema = new KafkaRest.AvroSchema({ type: "record", name: "User", fields: [{ name: "name", type: "string" }] });
  const keyed = Array.from({ length: 20 }, (_, i) => ({ key: `key${i}`, value: `value${i}` }));
  const failure = (error) => [error.status, error.data.error_code];
  console.log(JSON.stringify({
    topics: (await call(kafka.topics, "list")).map((topic) => topic.name).sort(),
    brokers: (await call(kafka.brokers, "list")).map((broker) => broker.id),
    partitions: (await call(plain.partitions, "list")).length,
    keyed: (await call(plain, "produce", keyed)).offsets,
    chosen: (await call(plain.partition(2), "produce", "chosen")).offsets,
    // The second request has only the id that the first one was given.
    ids: [(await call(users, "produce", schema, { name: "Ann" })).value_schema_id,
      (await call(users, "produce", schema, { name: "Bob" })).value_schema_id],
    missing: await call(kafka.topic("none"), "produce", "x").catch(failure),
    consumer: await call(kafka.consumer("group"), "join", { format: "binary" }).catch(failure),
  }));
}

main();
