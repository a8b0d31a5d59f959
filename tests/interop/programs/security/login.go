// franz-go for security.py: login BOOTSTRAP PASSWORD PAUSE_MS MECHANISM...
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func expect(got, wanted error) {
	if !errors.Is(got, wanted) {
		panic(fmt.Sprintf("got %v, wanted %v", got, wanted))
	}
}

func must[T any](value T, err error) T {
	expect(err, nil)
	return value
}

func connect(password, mechanism string, options ...kgo.Opt) *kgo.Client {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile("tls/nodes-ca.crt")))
	if mechanism == "certificate" {
		config.Certificates = []tls.Certificate{
			must(tls.LoadX509KeyPair("tls/client-billing/client.crt", "tls/client-billing/client.key"))}
	} else {
		options = append(options, kgo.SASL(map[string]sasl.Mechanism{
			"SCRAM-SHA-256": scram.Auth{User: "billing", Pass: password}.AsSha256Mechanism(),
			"SCRAM-SHA-512": scram.Auth{User: "billing", Pass: password}.AsSha512Mechanism(),
			"PLAIN":         plain.Auth{User: "billing", Pass: password}.AsMechanism(),
			"OAUTHBEARER":   oauth.Auth{Token: string(must(os.ReadFile("token")))}.AsMechanism(),
		}[mechanism]))
	}
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(os.Args[1]), kgo.DialTLSConfig(config))...))
}

func main() {
	ctx := context.Background()
	for _, mechanism := range os.Args[4:] {
		name := "billing-go-" + mechanism
		client := connect(os.Args[2], mechanism, kgo.ConsumerGroup(name), kgo.ConsumeTopics("payments"))
		send := func(topic, value string) error {
			return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr()
		}
		expect(send("payments", "first"), nil)
		time.Sleep(must(time.ParseDuration(os.Args[3] + "ms")))
		expect(send("payments", name), nil)
		expect(send("cards", name), kerr.TopicAuthorizationFailed)
		for found := false; !found; {
			fetches := client.PollFetches(ctx)
			expect(fetches.Err(), nil)
			fetches.EachRecord(func(r *kgo.Record) { found = found || string(r.Value) == name })
		}
		expect(client.CommitUncommittedOffsets(ctx), nil)
		client.Close()
		fmt.Println("ok", mechanism)
	}
	expect(connect("wrong", os.Args[4]).Ping(ctx), kerr.SaslAuthenticationFailed)
	fmt.Println("ok wrong password")
}
