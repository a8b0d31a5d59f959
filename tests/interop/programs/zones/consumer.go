// franz-go for zones.py: prints the committed records of a topic, as a consumer in a rack.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func argument(i int) string {
	_, value, _ := strings.Cut(os.Args[i+2], "=")
	return value
}

func main() {
	timeout, err := time.ParseDuration(argument(3) + "ms")
	if err != nil {
		panic(err)
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(argument(0), ",")...),
		kgo.ConsumeTopics(argument(1)),
		kgo.Rack(argument(2)),
		kgo.RequestTimeoutOverhead(timeout),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeStartOffset(kgo.NewOffset().At(0)),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
	)
	if err != nil {
		panic(err)
	}
	for {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			panic(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			fmt.Printf("{\"p\":%d,\"o\":%d,\"v\":%q}\n", r.Partition, r.Offset, r.Value)
		})
	}
}
