// franz-go's registry client. It has no codecs, so the one field is encoded by hand. ../serializers.py says what this
// reads and answers.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

func serve(verb, format, topic, name, data string) (string, error) {
	var header sr.ConfluentHeader
	var kind sr.SchemaType
	if err := kind.UnmarshalText([]byte(format)); err != nil {
		return "", err
	}
	registry, err := sr.NewClient(sr.URLs(os.Args[1]))
	if err != nil {
		return "", err
	}
	body := map[string]string{
		"AVRO":     fmt.Sprintf("%c%s", 2*len(name), name),
		"PROTOBUF": fmt.Sprintf("\x00\x0a%c%s", len(name), name),
		"JSON":     fmt.Sprintf(`{"item":%q}`, name),
	}[format]
	if verb == "write" {
		made, err := registry.CreateSchema(context.Background(), topic+"-value", sr.Schema{Schema: data, Type: kind})
		record, _ := header.AppendEncode(nil, made.ID, nil)
		return hex.EncodeToString(append(record, body...)), err
	}
	record, _ := hex.DecodeString(data)
	id, rest, _ := header.DecodeID(record)
	schema, err := registry.SchemaByID(context.Background(), id)
	if err == nil && (schema.Type != kind || !strings.Contains(schema.Schema, name) || string(rest) != body) {
		err = fmt.Errorf("another schema or record: %q %q", schema.Schema, rest)
	}
	return name, err
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		w := strings.Split(lines.Text(), "\t")
		answer, err := serve(w[0], w[1], w[2], w[3], w[4])
		if err != nil {
			answer = fmt.Sprintf("error %q", err)
		}
		fmt.Println(answer)
	}
}
