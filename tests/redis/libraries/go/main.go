// Programs with go-redis. The first argument chooses one, and the CA is in SSL_CERT_FILE.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/redis/go-redis/v9"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect(what string, found, wanted any) {
	if fmt.Sprint(found) != fmt.Sprint(wanted) {
		log.Fatalf("%s: found %v, wanted %v", what, found, wanted)
	}
}

func main() {
	var servers []*redis.Options
	for url := range strings.FieldsSeq(os.Getenv("REDIS_URLS")) {
		servers = append(servers, must(redis.ParseURL(url)))
	}
	programs := map[string]func([]*redis.Options){
		"transactions": transactions, "redsync": locks, "counter": counter, "failover": failover,
	}
	programs[os.Args[1]](servers)
}
