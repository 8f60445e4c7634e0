package main

import (
	"log"
	"slices"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

// dialLeader spares etcd the hop from a follower.
func dialLeader() *etcd.Client {
	for address := range strings.SplitSeq(*addresses, ",") {
		client := must(etcd.New(etcd.Config{Endpoints: []string{address}}))
		if status := must(client.Status(background, address)); status.Leader == status.Header.MemberId {
			return client
		}
		client.Close()
	}
	log.Fatal("etcd has no leader")
	return nil
}

func put(key, counter int) etcd.Op {
	return etcd.OpPut(string(keyName(key)), string(value(key, counter)))
}

// get does not ask a majority, just as a get of the NATS protocol does not.
func get(client *etcd.Client, key int) (counter int, revision int64) {
	found := must(client.Get(background, string(keyName(key)), etcd.WithSerializable())).Kvs
	expect("values of a key", len(found), 1)
	return counterOf(key, found[0].Value), found[0].ModRevision
}

// filledEtcd takes its time: a burst enlarges a buffer for good, which etcd 3.4 copies for every get.
func filledEtcd() *etcd.Client {
	client, puts := dialLeader(), []etcd.Op{}
	for key := range *keys {
		puts = append(puts, put(key, 0))
	}
	for some := range slices.Chunk(puts, 40) {
		must(client.Txn(background).Then(some...).Commit())
		time.Sleep(10 * time.Millisecond)
	}
	return client
}

func etcdPut() figures {
	client := dialLeader()
	revision := func() int { return int(must(client.Get(background, "none")).Header.Revision) }
	before := revision()
	result, puts := inParallel(*conns**window, 1, func(_, key int) { must(client.Do(background, put(key, 0))) })
	expect("new revisions", revision()-before, puts)
	return result
}

func etcdGet() figures {
	client := filledEtcd()
	result, _ := inParallel(*conns**window, 1, func(_, key int) { get(client, key) })
	return result
}

func etcdSwap() figures {
	clients := []*etcd.Client{filledEtcd()}
	for len(clients) < *conns {
		clients = append(clients, dialLeader())
	}
	result, wins := inParallel(*conns, 1, func(client, key int) {
		for c := clients[client]; ; {
			old, revision := get(c, key)
			unchanged := etcd.Compare(etcd.ModRevision(string(keyName(key))), "=", revision)
			if must(c.Txn(background).If(unchanged).Then(put(key, old+1)).Commit()).Succeeded {
				return
			}
		}
	})
	sum := 0
	for key := range *keys {
		counter, _ := get(clients[0], key)
		sum += counter
	}
	expect("the sum of the counters", sum, wins)
	return result
}

func etcdTransact() figures {
	client := dialLeader()
	result, _ := inParallel(*conns, 1, func(_, first int) {
		puts := make([]etcd.Op, *batch)
		for i := range puts {
			puts[i] = put(first+i, 0)
		}
		expect("puts of a transaction", len(must(client.Txn(background).Then(puts...).Commit()).Responses), *batch)
	})
	return result
}
