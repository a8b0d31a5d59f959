// The franz-go clients of the workload, one goroutine each. ../clients.py describes the commands and the output.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// With any broker, franz-go refuses to use a re-created topic until the application purges it from the client.
func report(name string, client *kgo.Client, topic string, err error) {
	fmt.Println(name, "error", topic, err)
	if errors.Is(err, kerr.UnknownTopicID) {
		client.PurgeTopicsFromClient(topic)
		client.AddConsumeTopics(topic) // does nothing in a producer
	}
}

func consume(name string, client *kgo.Client, commands chan []string) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-commands
		cancel()
	}()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(topic string, _ int32, err error) { report(name, client, topic, err) })
		fetches.EachRecord(func(r *kgo.Record) { fmt.Println(name, "got", r.Topic, r.Partition, r.Offset, string(r.Value)) })
	}
}

func produce(name string, client *kgo.Client, commands chan []string) {
	for command := <-commands; command[0] == "send"; command = <-commands {
		var records []*kgo.Record
		for _, text := range command[2:] {
			fields := strings.Split(text, ",")
			headers := []kgo.RecordHeader{{Key: "id", Value: []byte(fields[2])}}
			value := []byte(fields[2])
			if len(fields) > 3 && fields[3] == "cancel" {
				value = nil
			} else if len(fields) > 3 {
				headers = append(headers, kgo.RecordHeader{Key: "deliver_at", Value: []byte(fields[3])})
			}
			records = append(records, &kgo.Record{Topic: fields[0], Key: []byte(fields[1]), Value: value, Headers: headers})
		}
		for _, result := range client.ProduceSync(context.Background(), records...) {
			if r := result.Record; result.Err != nil {
				report(name, client, r.Topic, result.Err)
			} else {
				fmt.Println(name, "acked", string(r.Headers[0].Value), r.Partition, r.Offset)
			}
		}
		fmt.Println(name, "done")
	}
}

func run(name, role, servers, topics string, commands chan []string) {
	defer fmt.Println(name, "stopped")
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(servers, ",")...), kgo.ClientID(name)}
	work := produce
	if role != "idempotent" {
		options = append(options, kgo.ConsumerGroup(name), kgo.ConsumeTopics(strings.Split(topics, ",")...))
		work = consume
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		fmt.Println(name, "error", err)
		return
	}
	defer client.Close()
	work(name, client, commands)
}

func main() {
	clients := map[string]chan []string{}
	input := bufio.NewScanner(os.Stdin)
	input.Buffer(nil, 1<<24)
	for input.Scan() {
		words := strings.Split(input.Text(), " ")
		if words[1] == "start" {
			clients[words[0]] = make(chan []string, 16)
			go run(words[0], words[2], words[3], words[4], clients[words[0]])
		} else {
			clients[words[0]] <- words[1:]
		}
	}
}
