// The workloads of table.py that ../load does not have. They take the same options and use the same
// keys, values and warm-up. Each verifies what it gets, and the result is one line of JSON.
//
//	go_load -s IP:PORT[,...] --pid PID[,...] -w WORKLOAD [options]
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"time"
)

var (
	addresses = flag.String("s", "", "of the servers")
	pids      = flag.String("pid", "", "of the servers")
	workload  = flag.String("w", "", "see the table in main.go")
	seconds   = flag.Float64("time", 1, "of which the first tenth is not measured")
	replicas  = flag.Int("replicas", 1, "of what the workload creates")
	keys      = flag.Int("keys", 1000, "from which each request draws one")
	size      = flag.Int("size", 128, "bytes of a value")
	conns     = flag.Int("conns", 1, "clients")
	window    = flag.Int("window", 1, "requests that each client has outstanding")
	messages  = flag.Int("n", 100_000, "messages to pull")
	batch     = flag.Int("batch", 100, "messages of one pull, batch or transaction")
)

var workloads = map[string]func() figures{
	"etcd-put": etcdPut, "etcd-get": etcdGet, "etcd-cas": etcdSwap, "etcd-txn": etcdTransact,
	"nats-txn": natsTransact, "nats-batch": natsBatch, "nats-counter": natsCount, "nats-keys": natsListKeys,
	"nats-put": natsPut, "nats-ttl": natsPutWithTTL, "nats-pubsub": natsPublish,
	"redis": redisCommands, "redis-fill": redisFill, "redis-channel": redisChannel,
	"redis-cas": redisSwap, "redis-pull": redisPull, "redis-scan": redisScan,
	"s3-put": s3Put, "s3-get": s3Get, "s3-list": s3List, "s3-multipart": s3Multipart,
	"s3-copy": s3Copy, "s3-delete": s3Delete, "s3-fill": s3Fill,
	"mqtt": mqttMessages, "mqtt-retain": mqttRetain, "mqtt-retained": mqttRetained,
}

// A value has its key, a counter, and then the filler.
const headBytes = 16

var filler []byte

var background = context.Background()

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func expect[T comparable](what string, got, wanted T) {
	if got != wanted {
		log.Fatalf("%s: got %v, wanted %v", what, got, wanted)
	}
}

func keyName(key int) []byte {
	name := strconv.AppendInt([]byte("cfg"), 100_000_000+int64(key), 10)
	name[3] = '.'
	return name
}

func value(key, counter int) []byte {
	data := binary.LittleEndian.AppendUint64(make([]byte, 0, *size), uint64(key))
	return append(binary.LittleEndian.AppendUint64(data, uint64(counter)), filler...)
}

// counterOf also verifies the rest of the value.
func counterOf(key int, data []byte) int {
	if len(data) != *size || binary.LittleEndian.Uint64(data) != uint64(key) || !bytes.Equal(data[headBytes:], filler) {
		log.Fatalf("key %d has a wrong value: %.200q", key, data)
	}
	return int(binary.LittleEndian.Uint64(data[8:]))
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	run := workloads[*workload]
	if run == nil || *addresses == "" || *size < headBytes {
		log.Fatalf("-w must name a workload and -s a server, and -size must be %d or more", headBytes)
	}
	time.AfterFunc(time.Duration(*seconds+120)*time.Second, func() { log.Fatal("no answer") })
	filler = make([]byte, *size-headBytes)
	must(rand.NewChaCha8([32]byte{}).Read(filler))
	must(0, json.NewEncoder(os.Stdout).Encode(run()))
}
