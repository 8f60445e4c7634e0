package main

import (
	"crypto/tls"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

// failover counts through Sentinel. tests/redis/sentinel_tests.py runs it.
func failover(servers []*redis.Options) {
	go countAtMaster("go-redis:direct", servers...)
	countAtMaster("go-redis:balanced", must(redis.ParseURL(os.Getenv("BALANCER_URL"))))
}

func countAtMaster(key string, sentinels ...*redis.Options) {
	user, password := sentinels[0].Username, sentinels[0].Password
	options := redis.FailoverOptions{
		MasterName: "mymaster",
		Username:   user, Password: password,
		SentinelUsername: user, SentinelPassword: password,
		TLSConfig: &tls.Config{},
		// A dial that runs out of time keeps its silent sentinel.
		MaxRetries: -1, DialTimeout: 6 * time.Second,
	}
	for _, sentinel := range sentinels {
		options.SentinelAddrs = append(options.SentinelAddrs, sentinel.Addr)
	}
	client := redis.NewFailoverClient(&options)
	count(key+" ", 200*time.Millisecond, func() (int64, string, error) {
		count, err := client.Incr(ctx, key).Result()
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
