package main

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// cpuUs reads the CPU clocks of the processes, as clock_getcpuclockid names them. It includes their
// children, in which Holdwater runs scripts.
func cpuUs(pids []string) (total float64) {
	for _, pid := range pids {
		var spent unix.Timespec
		must(0, unix.ClockGettime(int32(^must(strconv.Atoi(pid))<<3|2), &spent))
		total += float64(spent.Nano()) / 1000
		for _, list := range must(filepath.Glob("/proc/" + pid + "/task/*/children")) {
			children, _ := os.ReadFile(list) // The thread may have ended.
			total += cpuUs(strings.Fields(string(children)))
		}
	}
	return total
}

type usage struct {
	at      time.Time
	servers float64
}

func readUsage() usage { return usage{time.Now(), cpuUs(strings.Split(*pids, ","))} }

type figures map[string]float64

func since(before usage, operations int) figures {
	after, count := readUsage(), float64(operations)
	return figures{
		"ops_s":     count / after.at.Sub(before.at).Seconds(),
		"cpu_us_op": (after.servers - before.servers) / count,
	}
}

// repeat lets each client call the function on random keys, at least once. It returns the time of each call.
func repeat(clients int, length time.Duration, call func(client, key int)) []time.Duration {
	var group sync.WaitGroup
	took, end := make([][]time.Duration, clients), time.Now().Add(length)
	for client := range clients {
		group.Go(func() {
			for began := time.Now(); took[client] == nil || began.Before(end); {
				call(client, rand.IntN(*keys))
				now := time.Now()
				took[client], began = append(took[client], now.Sub(began)), now
			}
		})
	}
	group.Wait()
	return slices.Concat(took...)
}

// inParallel measures a call that does so many operations. It also returns the number of calls,
// with those of the warm-up. No call is under way when the measurement begins or ends.
func inParallel(clients, operations int, call func(client, key int)) (figures, int) {
	length := time.Duration(*seconds * 1e9)
	warm := repeat(clients, length/10, call)
	before := readUsage()
	took := repeat(clients, length-length/10, call)
	result := since(before, len(took)*operations)
	slices.Sort(took)
	result["p50_us"] = float64(took[len(took)/2]) / 1000
	result["p99_us"] = float64(took[len(took)*99/100]) / 1000
	return result, len(warm) + len(took)
}

// forEachKey measures one call for each key.
func forEachKey(clients int, call func(key int)) figures {
	var group sync.WaitGroup
	before := readUsage()
	for client := range clients {
		group.Go(func() {
			for key := client; key < *keys; key += clients {
				call(key)
			}
		})
	}
	group.Wait()
	return since(before, *keys)
}
