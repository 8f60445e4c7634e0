// The calls, with the defaults of the Go client and three replicas.
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	replicas    = 3
	keys        = 100
	versions    = 3
	valueBytes  = 200
	smallObject = 20_000
	largeObject = 2_000_000
)

var (
	ctx            = context.Background()
	settingsConfig = jetstream.KeyValueConfig{Bucket: "settings", History: 5, Replicas: replicas}
	workerConfig   = jetstream.ConsumerConfig{Durable: "worker"}
)

type client struct {
	id       string
	round    int
	noise    *rand.ChaCha8
	js       jetstream.JetStream
	settings jetstream.KeyValue // only read
	state    jetstream.KeyValue
	objects  jetstream.ObjectStore
	worker   jetstream.Consumer
}

type call struct {
	name string
	run  func(*client) error
}

var calls = []call{
	{"put", func(c *client) error { return errorOf(c.state.Put(ctx, c.id, c.bytes(valueBytes))) }},
	{"get", func(c *client) error { return errorOf(c.settings.Get(ctx, "key0")) }},
	{"lock and unlock", (*client).lockAndUnlock},
	{"open a bucket", func(c *client) error { return errorOf(c.js.KeyValue(ctx, "settings")) }},
	{"create or update a bucket", func(c *client) error {
		return errorOf(c.js.CreateOrUpdateKeyValue(ctx, settingsConfig))
	}},
	{"list 100 keys", func(c *client) error { return errorOf(c.settings.Keys(ctx)) }},
	{"history", func(c *client) error { return errorOf(c.settings.History(ctx, "key0")) }},
	{"put a new 20 KB object", func(c *client) error { return c.putObject(c.newName(), smallObject) }},
	{"replace a 20 KB object", func(c *client) error { return c.putObject(c.id, smallObject) }},
	{"replace a 2 MB object", func(c *client) error { return c.putObject(c.id, largeObject) }},
	{"get a 20 KB object", func(c *client) error { return errorOf(c.objects.GetBytes(ctx, "small")) }},
	{"get a 2 MB object", func(c *client) error { return errorOf(c.objects.GetBytes(ctx, "large")) }},
	{"publish, fetch and ack a job", (*client).doJob},
	{"consumer info", func(c *client) error { return errorOf(c.js.Consumer(ctx, "QUEUE", "worker")) }},
	{"create or update a consumer", func(c *client) error {
		return errorOf(c.js.CreateOrUpdateConsumer(ctx, "QUEUE", workerConfig))
	}},
	{"new consumer, deleted", (*client).addAndDeleteConsumer},
	{"new bucket, deleted", (*client).addAndDeleteBucket},
}

func errorOf[T any](_ T, err error) error { return err }

func connect(url string, number int) *client {
	conn, err := nats.Connect(url)
	check(err)
	c := &client{id: fmt.Sprint("client", number)}
	c.noise = rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)})
	c.js, err = jetstream.New(conn)
	check(err)
	c.settings, err = c.js.CreateKeyValue(ctx, settingsConfig)
	check(err)
	c.state, err = c.js.CreateKeyValue(ctx,
		jetstream.KeyValueConfig{Bucket: "state", TTL: time.Hour, Replicas: replicas})
	check(err)
	c.objects, err = c.js.CreateObjectStore(ctx,
		jetstream.ObjectStoreConfig{Bucket: "objects", Replicas: replicas})
	check(err)
	check(errorOf(c.js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "QUEUE", Subjects: []string{"queue"}, Retention: jetstream.WorkQueuePolicy, Replicas: replicas})))
	c.worker, err = c.js.CreateOrUpdateConsumer(ctx, "QUEUE", workerConfig)
	check(err)
	return c
}

// Stores what the reading calls need.
func (c *client) fill() {
	var puts []jetstream.PubAckFuture
	for i := range keys * versions {
		put, err := c.js.PublishAsync(fmt.Sprint("$KV.settings.key", i%keys), c.bytes(valueBytes))
		check(err)
		puts = append(puts, put)
	}
	select {
	case <-c.js.PublishAsyncComplete():
	case <-time.After(time.Minute):
		check(nats.ErrTimeout)
	}
	for _, put := range puts {
		select {
		case <-put.Ok():
		case err := <-put.Err():
			check(err)
		}
	}
	check(c.putObject("small", smallObject))
	check(c.putObject("large", largeObject))
}

// No two payloads are equal, so that deduplication saves nothing.
func (c *client) bytes(count int) []byte {
	data := make([]byte, count)
	check(errorOf(c.noise.Read(data)))
	return data
}

func (c *client) newName() string { return fmt.Sprint(c.id, "_", c.round) }

func (c *client) putObject(name string, size int) error {
	return errorOf(c.objects.PutBytes(ctx, name, c.bytes(size)))
}

func (c *client) lockAndUnlock() error {
	key := "locks." + c.id
	revision, err := c.state.Create(ctx, key, nil)
	if err != nil {
		return err
	}
	return c.state.Delete(ctx, key, jetstream.LastRevision(revision))
}

func (c *client) doJob() error {
	if _, err := c.js.Publish(ctx, "queue", c.bytes(valueBytes)); err != nil {
		return err
	}
	job, err := c.worker.Next(jetstream.FetchMaxWait(5 * time.Second))
	if err != nil {
		return err
	}
	return job.DoubleAck(ctx)
}

func (c *client) addAndDeleteConsumer() error {
	config := jetstream.ConsumerConfig{Durable: c.newName()}
	if _, err := c.js.CreateConsumer(ctx, "KV_settings", config); err != nil {
		return err
	}
	return c.js.DeleteConsumer(ctx, "KV_settings", config.Durable)
}

func (c *client) addAndDeleteBucket() error {
	config := jetstream.KeyValueConfig{Bucket: c.newName(), Replicas: replicas}
	if _, err := c.js.CreateKeyValue(ctx, config); err != nil {
		return err
	}
	return c.js.DeleteKeyValue(ctx, config.Bucket)
}
