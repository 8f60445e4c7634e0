// The workloads of ../load for Valkey and etcd, with the same options, keys, values and warm-up.
// Each verifies what it gets, and the result is one line of JSON.
//
//	peer_load -server valkey|etcd -s IP:PORT[,...] --pid PID[,...] -w WORKLOAD [options]
package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

var (
	server    = flag.String("server", "", "valkey or etcd")
	addresses = flag.String("s", "", "of the servers")
	pids      = flag.String("pid", "", "of the servers")
	workload  = flag.String("w", "", "kvput, kvget or kvcas; for Valkey also jspub or pull")
	seconds   = flag.Float64("time", 1, "of which the first tenth is not measured")
	keys      = flag.Int("keys", 1000, "from which each request draws one")
	window    = flag.Int("window", 1, "requests outstanding")
	conns     = flag.Int("conns", 1, "clients of kvcas")
	messages  = flag.Int("n", 100_000, "messages to pull")
	batch     = flag.Int("batch", 100, "messages of one pull")
)

var filler = func() []byte {
	data := make([]byte, 128-16)
	must(rand.NewChaCha8([32]byte{}).Read(data))
	return data
}()

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func expect[T comparable](what string, got, wanted T) {
	if got != wanted {
		log.Fatalf("%s: got %v, wanted %v", what, got, wanted)
	}
}

func keyName(key int) []byte {
	name := strconv.AppendInt([]byte("cfg"), 100_000_000+int64(key), 10)
	name[3] = '.'
	return name
}

func value(key, counter int) []byte {
	data := binary.LittleEndian.AppendUint64(make([]byte, 0, 128), uint64(key))
	return append(binary.LittleEndian.AppendUint64(data, uint64(counter)), filler...)
}

// counterOf also verifies the rest of the value.
func counterOf(key int, data []byte) int {
	if len(data) != 128 || binary.LittleEndian.Uint64(data) != uint64(key) || !bytes.Equal(data[16:], filler) {
		log.Fatalf("key %d has a wrong value: %q", key, data)
	}
	return int(binary.LittleEndian.Uint64(data[8:]))
}

// cpuUs reads the CPU clocks of the processes, as clock_getcpuclockid names them.
func cpuUs(pids string) (total float64) {
	for pid := range strings.SplitSeq(pids, ",") {
		var spent unix.Timespec
		must(0, unix.ClockGettime(int32(^must(strconv.Atoi(pid))<<3|2), &spent))
		total += float64(spent.Nano()) / 1000
	}
	return total
}

type usage struct {
	at           time.Time
	servers, own float64
}

func readUsage() usage { return usage{time.Now(), cpuUs(*pids), cpuUs("0")} }

// A meter counts the operations that end after the warm-up.
type meter struct {
	sync.Mutex
	warm, end time.Time
	before    usage
	took      []time.Duration
}

func newMeter() *meter {
	length, now := time.Duration(*seconds*1e9), time.Now()
	return &meter{warm: now.Add(length / 10), end: now.Add(length)}
}

// add returns whether the run goes on.
func (m *meter) add(began time.Time) bool {
	now := time.Now()
	m.Lock()
	defer m.Unlock()
	if !m.before.at.IsZero() {
		m.took = append(m.took, now.Sub(began))
	} else if now.After(m.warm) {
		m.before = readUsage()
	}
	return now.Before(m.end) || len(m.took) == 0
}

type figures map[string]float64

func since(before usage, operations int) figures {
	after, count := readUsage(), float64(operations)
	return figures{
		"ops_s":      count / after.at.Sub(before.at).Seconds(),
		"cpu_us_op":  (after.servers - before.servers) / count,
		"load_us_op": (after.own - before.own) / count,
	}
}

func (m *meter) figures() figures {
	result := since(m.before, len(m.took))
	slices.Sort(m.took)
	result["p50_us"] = float64(m.took[len(m.took)/2]) / 1000
	result["p99_us"] = float64(m.took[len(m.took)*99/100]) / 1000
	return result
}

// inParallel lets each client repeat the operation on random keys. It also returns how often they did.
func inParallel(clients int, operation func(client, key int)) (figures, int) {
	var group sync.WaitGroup
	var count atomic.Int64
	m := newMeter()
	for client := range clients {
		group.Add(1)
		go func() {
			defer group.Done()
			for goesOn := true; goesOn; count.Add(1) {
				began := time.Now()
				operation(client, rand.IntN(*keys))
				goesOn = m.add(began)
			}
		}()
	}
	group.Wait()
	return m.figures(), int(count.Load())
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	time.AfterFunc(time.Duration(*seconds+120)*time.Second, func() { log.Fatal("no answer") })
	run := map[string]func() figures{
		"valkey kvput": valkeyPut, "valkey kvget": valkeyGet, "valkey kvcas": valkeySwap,
		"valkey jspub": valkeyAppend, "valkey pull": valkeyPull,
		"etcd kvput": etcdPut, "etcd kvget": etcdGet, "etcd kvcas": etcdSwap,
	}[fmt.Sprint(*server, " ", *workload)]
	if run == nil {
		log.Fatal("no such server or workload")
	}
	must(0, json.NewEncoder(os.Stdout).Encode(run()))
}
