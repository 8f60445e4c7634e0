package main

import (
	"crypto/tls"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// count goes on until the program is ended, with the output that lib/resp/programs.py describes.
func count(step func() (int64, string, error)) {
	for {
		began := time.Now()
		if count, server, err := step(); err != nil {
			fmt.Printf("step %.3f error %q\n", time.Since(began).Seconds(), err)
		} else {
			fmt.Printf("step %.3f count %d %s\n", time.Since(began).Seconds(), count, server)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func counter(servers []*redis.Options) {
	client := redis.NewClient(servers[0])
	count(func() (int64, string, error) {
		count, err := client.Incr(ctx, "go-redis").Result()
		return count, "-", err
	})
}

func sentinel(servers []*redis.Options) {
	user, password := servers[0].Username, servers[0].Password
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    "mymaster",
		SentinelAddrs: []string{servers[0].Addr, servers[1].Addr, servers[2].Addr},
		Username:      user, Password: password,
		SentinelUsername: user, SentinelPassword: password,
		TLSConfig: &tls.Config{},
	})
	count(func() (int64, string, error) {
		count, err := client.Incr(ctx, "go-redis").Result()
		if err != nil {
			return 0, "", err
		}
		info, err := client.ClientInfo(ctx).Result()
		if err != nil {
			return 0, "", err
		}
		return count, info.LAddr, nil
	})
}
