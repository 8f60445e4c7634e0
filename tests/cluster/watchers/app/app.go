// app URL BUCKET...: starts like an application, with the client's defaults. It creates the bucket
// "go". Of each other bucket it prints the value of "k", the keys, and a watcher's first value.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	patience, ctx := 10*time.Minute, context.Background()
	js := must(jetstream.New(must(nats.Connect(os.Args[1], nats.Timeout(patience))), jetstream.WithDefaultTimeout(patience)))
	must(js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "go"}))
	must(js.CreateOrUpdateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "go"}))
	for _, name := range os.Args[2:] {
		bucket := must(js.KeyValue(ctx, name))
		watched := <-must(bucket.Watch(ctx, "k")).Updates()
		fmt.Println(string(must(bucket.Get(ctx, "k")).Value()), strings.Join(must(bucket.Keys(ctx)), ","), string(watched.Value()))
	}
}
