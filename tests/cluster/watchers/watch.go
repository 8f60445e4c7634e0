// Watches the bucket B through the server that the argument names: all of it, and updates only.
// Prints "ready", and then the kind of watcher and the revision of each entry.
package main

import (
	"context"
	"fmt"
	"os"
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
	patience := 10 * time.Minute
	client := must(nats.Connect(os.Args[1], nats.Timeout(patience)))
	js := must(jetstream.New(client, jetstream.WithDefaultTimeout(patience)))
	ctx := context.Background()
	bucket := must(js.KeyValue(ctx, "B"))
	all := must(bucket.WatchAll(ctx)).Updates()
	updates := must(bucket.WatchAll(ctx, jetstream.UpdatesOnly())).Updates()
	fmt.Println("ready")
	for {
		var entry jetstream.KeyValueEntry
		kind := "all"
		select {
		case entry = <-all:
		case entry = <-updates:
			kind = "updates"
		}
		if entry != nil {
			fmt.Println(kind, entry.Revision())
		}
	}
}
