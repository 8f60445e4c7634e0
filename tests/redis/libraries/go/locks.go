package main

import (
	"errors"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

// The default of eight seconds could end a lock on a busy machine.
func mutex(client *redis.Client, name string) *redsync.Mutex {
	return redsync.New(goredis.NewPool(client)).NewMutex(name, redsync.WithExpiry(time.Hour))
}

func isTaken(err error) bool {
	_, isTaken := errors.AsType[*redsync.ErrTaken](err)
	return isTaken || errors.Is(err, redsync.ErrFailed)
}

// Clients of three servers exclude each other with redsync.
func locks(servers []*redis.Options) {
	one, two, three := redis.NewClient(servers[0]), redis.NewClient(servers[1]), redis.NewClient(servers[2])
	held, rival := mutex(one, "invoice"), mutex(two, "invoice")
	expect("a free lock", held.Lock(), nil)
	if err := rival.TryLock(); !isTaken(err) {
		expect("a held lock", err, "taken")
	}
	must(three.Expire(ctx, "invoice", 30*time.Minute).Result())
	expect("an extension", must(held.Extend()), true)
	expect("it lasts longer", must(three.TTL(ctx, "invoice").Result()) > 30*time.Minute, true)
	expect("a release", must(held.Unlock()), true)
	expect("a released lock", rival.TryLock(), nil)
	isReleased, _ := held.Unlock()
	expect("a release by the earlier holder", isReleased, false)
	expect("the holder", must(three.Get(ctx, "invoice").Result()), rival.Value())

	var group sync.WaitGroup
	for _, client := range []*redis.Client{one, two, three} {
		group.Go(func() { deposit(client) })
	}
	group.Wait()
	expect("the balance", must(one.Get(ctx, "balance").Int()), 30)
}

func deposit(client *redis.Client) {
	lock := mutex(client, "account")
	must(client.SetNX(ctx, "balance", 0, 0).Result())
	for done := 0; done < 10; {
		if err := lock.Lock(); !isTaken(err) {
			expect("a lock", err, nil)
			must(client.Set(ctx, "balance", must(client.Get(ctx, "balance").Int())+1, 0).Result())
			expect("a release", must(lock.Unlock()), true)
			done++
		}
	}
}
