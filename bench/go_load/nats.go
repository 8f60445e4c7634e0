package main

import (
	"encoding/json"
	"fmt"
	"log"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const patience = 30 * time.Second

// connect takes ws://IP:PORT for WebSocket.
func connect(address string) jetstream.JetStream {
	conn := must(nats.Connect(address, nats.NoReconnect()))
	return must(jetstream.New(conn, jetstream.WithDefaultTimeout(patience)))
}

func connectToFirst() jetstream.JetStream { return connect(strings.Split(*addresses, ",")[0]) }

// connectToLeader returns the clients of the workload.
func connectToLeader(stream string) (clients []jetstream.JetStream) {
	cluster := must(connectToFirst().Stream(background, stream)).CachedInfo().Cluster
	for address := range strings.SplitSeq(*addresses, ",") {
		if *replicas == 1 || connect(address).Conn().ConnectedServerName() == cluster.Leader {
			for range *conns {
				clients = append(clients, connect(address))
			}
			return clients
		}
	}
	log.Fatal(stream, " has no leader")
	return nil
}

func clientsOfNewBucket() []jetstream.JetStream {
	config := jetstream.KeyValueConfig{Bucket: "b", Replicas: *replicas, LimitMarkerTTL: time.Minute}
	must(connectToFirst().CreateKeyValue(background, config))
	return connectToLeader("KV_b")
}

func clientsOfNewStream(config jetstream.StreamConfig) []jetstream.JetStream {
	config.Name, config.Subjects, config.Replicas = "BENCH", []string{"js.*"}, *replicas
	must(connectToFirst().CreateStream(background, config))
	return connectToLeader("BENCH")
}

func lastSequence(js jetstream.JetStream, stream string) int {
	return int(must(js.Stream(background, stream)).CachedInfo().State.LastSeq)
}

// accepted returns if the answer is JSON without an error.
func accepted(answer *nats.Msg) {
	var body struct{ Error any }
	if json.Unmarshal(answer.Data, &body) != nil || body.Error != nil {
		log.Fatalf("refused: %q", answer.Data)
	}
}

func putWith(options ...jetstream.PublishOpt) figures {
	clients := clientsOfNewBucket()
	result, puts := inParallel(*conns, 1, func(client, key int) {
		must(clients[client].Publish(background, "$KV.b."+string(keyName(key)), value(key, 0), options...))
	})
	expect("the last sequence", lastSequence(clients[0], "KV_b"), puts)
	return result
}

func natsPut() figures { return putWith() }

func natsPutWithTTL() figures { return putWith(jetstream.WithMsgTTL(time.Hour)) }

// natsListKeys counts each listed key as an operation.
func natsListKeys() figures {
	bucket := must(clientsOfNewBucket()[0].KeyValue(background, "b"))
	forEachKey(500, func(key int) { must(bucket.Put(background, string(keyName(key)), value(key, 0))) })
	result, _ := inParallel(1, *keys, func(_, _ int) { expect("keys", len(must(bucket.Keys(background))), *keys) })
	return result
}

func natsTransact() figures {
	type put struct {
		Bucket string `json:"bucket"`
		Key    string `json:"key"`
		Text   string `json:"text"`
	}
	clients, text := clientsOfNewBucket(), strings.Repeat("v", *size)
	result, count := inParallel(*conns, 1, func(client, first int) {
		puts := make([]put, *batch)
		for i := range puts {
			puts[i] = put{"b", string(keyName(first + i)), text}
		}
		body := must(json.Marshal(map[string]any{"ops": puts}))
		accepted(must(clients[client].Conn().Request("$JS.API.HW.TXN", body, patience)))
	})
	expect("the last sequence", lastSequence(clients[0], "KV_b"), count**batch)
	return result
}

func natsBatch() figures {
	clients := clientsOfNewStream(jetstream.StreamConfig{AllowAtomicPublish: true})
	result, count := inParallel(*conns, 1, func(client, key int) {
		conn, id := clients[client].Conn(), nats.NewInbox()
		for i := 1; i <= *batch; i++ {
			header := nats.Header{"Nats-Batch-Id": {id}, "Nats-Batch-Sequence": {strconv.Itoa(i)}}
			message := &nats.Msg{Subject: "js.batch", Header: header, Data: value(key, i)}
			if i < *batch {
				must(0, conn.PublishMsg(message))
				continue
			}
			header.Set("Nats-Batch-Commit", "1")
			accepted(must(conn.RequestMsg(message, patience)))
		}
	})
	expect("the last sequence", lastSequence(clients[0], "BENCH"), count**batch)
	return result
}

func natsCount() figures {
	clients := clientsOfNewStream(jetstream.StreamConfig{AllowMsgCounter: true, MaxMsgsPerSubject: 1})
	stream := must(clients[0].Stream(background, "BENCH"))
	result, count := inParallel(*conns, 1, func(client, key int) {
		message := &nats.Msg{Subject: fmt.Sprint("js.", key), Header: nats.Header{"Nats-Incr": {"+1"}}}
		must(clients[client].PublishMsg(background, message))
	})
	sum := 0
	for subject := range must(stream.Info(background, jetstream.WithSubjectFilter("js.*"))).State.Subjects {
		var counter struct {
			Val int `json:"val,string"`
		}
		must(0, json.Unmarshal(must(stream.GetLastMsgForSubject(background, subject)).Data, &counter))
		sum += counter.Val
	}
	expect("the sum of the counters", sum, count)
	return result
}

func natsPublish() figures {
	sender, receiver := connectToFirst().Conn(), connectToFirst().Conn()
	subscription := must(receiver.SubscribeSync("news"))
	must(0, receiver.Flush())
	result, _ := inParallel(1, *window, func(_, key int) {
		for number := range *window {
			must(0, sender.Publish("news", value(key, number)))
		}
		for number := range *window {
			expect("the next message", counterOf(key, must(subscription.NextMsg(patience)).Data), number)
		}
	})
	return result
}
