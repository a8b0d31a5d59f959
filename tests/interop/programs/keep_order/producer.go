// producer LIBRARY BOOTSTRAP: writes each line of its input to "orders". The key is the first word.
package main

import (
	"bufio"
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func eachLine(send func(key, value []byte)) {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		send([]byte(strings.Fields(input.Text())[0]), []byte(input.Text()))
	}
}

func withFranz(brokers []string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	must(err)
	eachLine(func(key, value []byte) {
		record := &kgo.Record{Topic: "orders", Key: key, Value: value}
		client.Produce(context.Background(), record, func(_ *kgo.Record, err error) { must(err) })
	})
	must(client.Flush(context.Background()))
}

func withSarama(brokers []string) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Retry.Max = 1000
	config.Metadata.RefreshFrequency = 30 * time.Second // it is not disconnected
	producer, err := sarama.NewSyncProducer(brokers, config)
	must(err)
	eachLine(func(key, value []byte) {
		message := &sarama.ProducerMessage{Topic: "orders", Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
		_, _, err := producer.SendMessage(message)
		must(err)
	})
}

// Its default balancer ignores keys.
func withKafkaGo(brokers []string) {
	writer := &kafka.Writer{Addr: kafka.TCP(brokers...), Topic: "orders", Balancer: &kafka.Hash{},
		RequiredAcks: kafka.RequireAll, BatchTimeout: time.Millisecond, MaxAttempts: 1000}
	eachLine(func(key, value []byte) {
		for writer.WriteMessages(context.Background(), kafka.Message{Key: key, Value: value}) != nil {
			time.Sleep(100 * time.Millisecond)
		}
	})
}

func main() {
	libraries := map[string]func([]string){"franz-go": withFranz, "sarama": withSarama, "kafka-go": withKafkaGo}
	libraries[os.Args[1]](strings.Split(os.Args[2], ","))
}
