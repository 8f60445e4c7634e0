package main

import (
	"errors"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// Clients of three servers use pipelines, MULTI and WATCH.
func transactions(servers []*redis.Options) {
	one, two, three := redis.NewClient(servers[0]), redis.NewClient(servers[1]), redis.NewClient(servers[2])
	expect("a missing key", one.Get(ctx, "ann").Err(), redis.Nil)
	must(one.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		pipe.Set(ctx, "ann", 100, time.Hour)
		pipe.SetNX(ctx, "bob", 0, 0)
		return nil
	}))

	transfer := func(tx *redis.Tx) error {
		balance := must(tx.Get(ctx, "ann").Int())
		_, err := tx.TxPipelined(ctx, func(pipe redis.Pipeliner) error {
			pipe.Set(ctx, "ann", balance-1, redis.KeepTTL)
			pipe.Incr(ctx, "bob")
			return nil
		})
		return err
	}
	var group sync.WaitGroup
	for _, client := range []*redis.Client{one, two, three} {
		group.Go(func() {
			for done := 0; done < 10; {
				if err := client.Watch(ctx, transfer, "ann"); !errors.Is(err, redis.TxFailedErr) {
					expect("a transfer", err, nil)
					done++
				}
			}
		})
	}
	group.Wait()
	expect("the balances", must(two.MGet(ctx, "ann", "bob").Result()), []int{70, 30})
	expect("an expiry is kept", must(three.TTL(ctx, "ann").Result()) > 0, true)
}
