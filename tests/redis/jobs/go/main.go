// asynq. lib/resp/jobs.py describes the input and output. The CA is in SSL_CERT_FILE.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var records = must(os.OpenFile(os.Getenv("JOB_RECORD"), os.O_APPEND|os.O_WRONLY, 0))

func record(event, name string) {
	must(fmt.Fprintf(records, "%s %s %f\n", event, name, float64(time.Now().UnixMicro())/1e6))
}

func perform(ctx context.Context, task *asynq.Task) error {
	if retries, _ := asynq.GetRetryCount(ctx); retries == 0 && strings.HasPrefix(task.Type(), "retried") {
		record("failed", task.Type())
		return errors.New("the first attempt fails")
	}
	record("done", task.Type())
	return nil
}

func produce(client *asynq.Client) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		name, payload, _ := strings.Cut(lines.Text(), " ")
		var options []asynq.Option
		if strings.HasPrefix(name, "delayed") {
			// asynq rounds the time down to a second.
			options = append(options, asynq.ProcessIn(2*time.Second))
		}
		if _, err := client.Enqueue(asynq.NewTask(name, []byte(payload)), options...); err != nil {
			log.Println(name, err)
			record("refused", name)
		} else {
			record("queued", name)
		}
	}
}

func main() {
	url := must(redis.ParseURL(os.Getenv("REDIS_URLS")))
	server := asynq.RedisClientOpt{Addr: url.Addr, Username: url.Username, Password: url.Password, TLSConfig: url.TLSConfig}
	if os.Args[1] == "produce" {
		produce(asynq.NewClient(server))
		return
	}
	config := asynq.Config{RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Second }}
	log.Fatal(asynq.NewServer(server, config).Run(asynq.HandlerFunc(perform)))
}
