// An application that declares all it uses at each start. Each line of its input is a start, with
// a server, a user and a password; it answers "ok".
package main

import (
	"context"
	"fmt"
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

func start(url, user, password string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	nc := must(nats.Connect(url, nats.UserInfo(user, password), nats.Timeout(10*time.Minute)))
	defer nc.Close()
	js := must(jetstream.New(nc))
	for _, config := range []jetstream.KeyValueConfig{{Bucket: "go"}, {Bucket: "cache"}, {Bucket: "sessions", History: 5, TTL: time.Minute}} {
		must(js.CreateKeyValue(ctx, config))
		must(js.CreateOrUpdateKeyValue(ctx, config))
	}
	for _, config := range []jetstream.ObjectStoreConfig{{Bucket: "go"}, {Bucket: "site", TTL: 14 * 24 * time.Hour}} {
		must(js.CreateObjectStore(ctx, config))
		must(js.CreateOrUpdateObjectStore(ctx, config))
	}
	team := map[string]string{"team": "shop"}
	stream := jetstream.StreamConfig{Name: "GO", Metadata: team}
	must(js.CreateStream(ctx, stream))
	must(js.CreateOrUpdateStream(ctx, stream))
	consumer := jetstream.ConsumerConfig{Durable: "shop", Metadata: team}
	must(js.CreateConsumer(ctx, "GO", consumer))
	must(js.CreateOrUpdateConsumer(ctx, "GO", consumer))
}

func main() {
	for {
		var url, user, password string
		if _, err := fmt.Scan(&url, &user, &password); err != nil {
			return
		}
		start(url, user, password)
		fmt.Println("ok")
	}
}
