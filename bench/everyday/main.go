// The load generator of everyday.py. Each client repeats one call of calls.go and waits for its
// answer. It prints a line of JSON for each call, and ends with 1 if any has failed.
package main

import (
	"encoding/json"
	"flag"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

type result struct {
	Name      string  `json:"name"`
	PerSecond float64 `json:"ops_s"`
	Fastest   float64 `json:"min_ms"`
	P50       float64 `json:"p50_ms"`
	P99       float64 `json:"p99_ms"`
	Sent      float64 `json:"sent"` // messages of the client, for each call
	Failed    int     `json:"failed"`
}

type tally struct {
	times  []time.Duration
	sent   uint64
	failed int
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// The first call is not counted: it leaves what the others find, such as a delete marker.
func repeat(c *client, what call, least int, length time.Duration, ready *sync.WaitGroup) (t tally) {
	try := func() {
		c.round++
		if err := what.run(c); err != nil {
			if t.failed++; t.failed == 1 {
				log.Printf("%s: %v", what.name, err)
			}
		}
	}
	try()
	ready.Done()
	ready.Wait()
	sentBefore := c.js.Conn().Stats().OutMsgs
	for end := time.Now().Add(length); len(t.times) < least || time.Now().Before(end); {
		start := time.Now()
		try()
		t.times = append(t.times, time.Since(start))
	}
	t.sent = c.js.Conn().Stats().OutMsgs - sentBefore
	return t
}

func measure(clients []*client, what call, least int, length time.Duration) result {
	tallies := make([]tally, len(clients))
	var ready, done sync.WaitGroup
	ready.Add(len(clients))
	for i, c := range clients {
		done.Go(func() { tallies[i] = repeat(c, what, least, length, &ready) })
	}
	ready.Wait()
	start := time.Now()
	done.Wait()
	seconds := time.Since(start).Seconds()

	var all tally
	for _, t := range tallies {
		all = tally{append(all.times, t.times...), all.sent + t.sent, all.failed + t.failed}
	}
	slices.Sort(all.times)
	count := len(all.times)
	percentile := func(n int) float64 { return all.times[count*n/100].Seconds() * 1000 }
	return result{what.name, float64(count) / seconds, percentile(0), percentile(50), percentile(99),
		float64(all.sent) / float64(count), all.failed}
}

func main() {
	servers := flag.String("servers", "", "URLs, with commas; clients take them in turn")
	count := flag.Int("clients", 1, "connections")
	length := flag.Duration("time", time.Second, "for each call")
	least := flag.Int("least", 1, "repeats of each call by each client")
	only := flag.String("only", "", "a pattern for the names of calls")
	flag.Parse()
	wanted, err := regexp.Compile(*only)
	check(err)
	if *count < 1 || *least < 1 {
		log.Fatal("-clients and -least must be 1 or more")
	}

	urls := strings.Split(*servers, ",")
	var clients []*client
	for i := range *count {
		clients = append(clients, connect(urls[i%len(urls)], i))
	}
	clients[0].fill()
	status := 0
	for _, what := range calls {
		if !wanted.MatchString(what.name) {
			continue
		}
		figures := measure(clients, what, *least, *length)
		check(json.NewEncoder(os.Stdout).Encode(figures))
		if figures.Failed > 0 {
			status = 1
		}
	}
	os.Exit(status)
}
