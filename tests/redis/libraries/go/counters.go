package main

import (
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// count goes on until the program is ended, with the output that lib/resp/programs.py describes.
func count(prefix string, pause time.Duration, step func() (int64, string, error)) {
	for {
		began := time.Now()
		if count, server, err := step(); err != nil {
			fmt.Printf("%sstep %.3f error %q\n", prefix, time.Since(began).Seconds(), err)
		} else {
			fmt.Printf("%sstep %.3f count %d %s\n", prefix, time.Since(began).Seconds(), count, server)
		}
		time.Sleep(pause)
	}
}

func counter(servers []*redis.Options) {
	client := redis.NewClient(servers[0])
	count("", 20*time.Millisecond, func() (int64, string, error) {
		count, err := client.Incr(ctx, "go-redis").Result()
		return count, "-", err
	})
}
