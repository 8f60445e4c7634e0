// put URLS BUCKET...: puts new keys into the buckets in turn, through the first server that is up.
// Prints the bucket, the revision and the key of each put that is acknowledged.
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
	client := must(nats.Connect(os.Args[1], nats.Timeout(patience), nats.DontRandomize(), nats.MaxReconnects(-1)))
	js := must(jetstream.New(client, jetstream.WithDefaultTimeout(patience)))
	var buckets []jetstream.KeyValue
	for _, name := range os.Args[2:] {
		buckets = append(buckets, must(js.KeyValue(context.Background(), name)))
	}
	for i := 0; ; i++ {
		bucket, key := buckets[i%len(buckets)], fmt.Sprint("go", i)
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		if revision, err := bucket.PutString(ctx, key, key); err == nil {
			fmt.Println(bucket.Bucket(), revision, key)
		}
		cancel()
		time.Sleep(500 * time.Millisecond / time.Duration(len(buckets)))
	}
}
