// An application with a stored key and default options. Its argument is "writer" or "reader".
package main

import (
	"context"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect[T comparable](got, want T) {
	if got != want {
		panic(got)
	}
}

func main() {
	role, ctx, cat := os.Args[1], context.Background(), make([]byte, 3<<20)
	nc := must(nats.Connect(os.Getenv("NATS_URL"), nats.UserInfo(os.Getenv("NATS_USER"), os.Getenv("NATS_PASSWORD"))))
	js := must(jetstream.New(nc))
	config := jetstream.KeyValueConfig{Bucket: "flags", History: 5}
	must(js.CreateOrUpdateKeyValue(ctx, config))
	flags := must(js.CreateKeyValue(ctx, config))
	photos := must(js.CreateOrUpdateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "photos"}))
	if role == "writer" {
		must(flags.Update(ctx, "dark", []byte("on"), must(flags.Create(ctx, "dark", []byte("off")))))
		check(flags.Delete(ctx, "gone"))
		check(flags.Purge(ctx, "gone"))
		check(flags.PurgeDeletes(ctx))
		for _, name := range []string{"cat", "cat", "dog"} {
			must(photos.PutBytes(ctx, name, cat))
		}
		check(photos.Delete(ctx, "dog"))
		must(js.Publish(ctx, "orders.new", []byte("order")))
	}
	expect(string(must(flags.Get(ctx, "dark")).Value()), "on")
	expect(len(must(flags.Keys(ctx))), 1)
	expect(len(must(flags.History(ctx, "dark"))), 2)
	expect(string((<-must(flags.Watch(ctx, "dark")).Updates()).Value()), "on")
	expect(len(must(photos.GetBytes(ctx, "cat"))), len(cat))
	expect(len(must(photos.List(ctx))), 1)
	must(js.CreateOrUpdateConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{Durable: role}))
	check(must(must(js.CreateConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{Durable: role})).Next()).DoubleAck(ctx))
	expect(string(must(must(js.OrderedConsumer(ctx, "ORDERS", jetstream.OrderedConsumerConfig{})).Next()).Data()), "order")
	pushed := must(must(nc.JetStream()).SubscribeSync("orders.>", nats.Durable(role+"_push")))
	check(must(pushed.NextMsg(time.Minute)).AckSync())
	check(pushed.Unsubscribe())
}
