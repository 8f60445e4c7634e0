// Linearizable reads histories of Redis clients as JSON from standard input, and has Porcupine
// check each. It prints a JSON list with one verdict for each: Ok, Illegal, or Unknown if the time
// ran out. A history is about two keys, whose names end in 0 and 1, and which have one type.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"
)

// An operation is one command, or the commands of a MULTI.
type operation struct {
	Client   int // It is below 64.
	Commands [][]string
	Multi    bool
	Watched  string // The client has sent WATCH for this key before its MULTI.
	Reply    string // It is in RESP2, and empty if the outcome is unknown.
	Call     int64
	Return   int64
}

type key struct {
	value    string // No client writes an empty value, so that stands for an absent key.
	watchers uint64 // These clients have watched the key since its last write.
	collection
}

type database [2]key

const ok, absent, aborted = "+OK\r\n", "$-1\r\n", "*-1\r\n"

func integer(number int64) string { return fmt.Sprintf(":%d\r\n", number) }

func (db *database) find(name string) *key { return &db[name[len(name)-1]-'0'] }

func (k *key) write(value string) { *k = key{value: value} }

func (k *key) equal(other *key) bool {
	return k.value == other.value && k.watchers == other.watchers && k.collection.equal(&other.collection)
}

func (k *key) increment() string {
	number, err := strconv.ParseInt(k.value, 10, 64)
	if k.value != "" && err != nil {
		return "-ERR value is not an integer or out of range\r\n"
	}
	if number == math.MaxInt64 {
		return "-ERR increment or decrement would overflow\r\n"
	}
	k.write(strconv.FormatInt(number+1, 10))
	return integer(number + 1)
}

func (db *database) runCommand(client int, words []string) string {
	if words[0] == "ECHO" {
		return bulk(words[1])
	}
	switch k := db.find(words[1]); words[0] {
	case "GET":
		if k.value == "" {
			return absent
		}
		return bulk(k.value)
	case "SET", "PUT": // PUT is a put through NATS.
		if len(words) > 3 && words[3] == "NX" && k.value != "" {
			return absent
		}
		k.write(words[2])
		return ok
	case "INCR":
		return k.increment()
	case "APPEND":
		k.write(k.value + words[2])
		return integer(int64(len(k.value)))
	case "DEL":
		if k.value == "" && len(k.elements) == 0 {
			return integer(0)
		}
		k.write("")
		return integer(1)
	case "WATCH":
		k.watchers |= 1 << client
		return ok
	default:
		return db.runOnCollection(words)
	}
}

func (db *database) run(op *operation) string {
	if !op.Multi {
		return db.runCommand(op.Client, op.Commands[0])
	}
	if op.Watched != "" {
		k := db.find(op.Watched)
		if k.watchers&(1<<op.Client) == 0 {
			return aborted
		}
		k.watchers &^= 1 << op.Client
	}
	reply := fmt.Sprintf("*%d\r\n", len(op.Commands))
	for _, words := range op.Commands {
		reply += db.runCommand(op.Client, words)
	}
	return reply
}

var model = porcupine.Model{
	Init: func() any { return database{} },
	Step: func(state, input, _ any) (bool, any) {
		db, op := state.(database), input.(*operation)
		reply := db.run(op)
		return op.Reply == "" || op.Reply == reply, db
	},
	Equal: func(a, b any) bool {
		first, second := a.(database), b.(database)
		return first[0].equal(&second[0]) && first[1].equal(&second[1])
	},
}

func check(history []*operation, timeout time.Duration) porcupine.CheckResult {
	var operations []porcupine.Operation
	for _, op := range history {
		if op.Reply == "" {
			op.Return = math.MaxInt64 // It may take effect at any later time, or after all others.
		}
		operations = append(operations, porcupine.Operation{Input: op, Call: op.Call, Return: op.Return})
	}
	return porcupine.CheckOperationsTimeout(model, operations, timeout)
}

func main() {
	timeout := flag.Duration("timeout", time.Minute, "for each history")
	flag.Parse()
	var histories [][]*operation
	if err := json.NewDecoder(os.Stdin).Decode(&histories); err != nil {
		log.Fatal(err)
	}
	verdicts := []porcupine.CheckResult{}
	for _, history := range histories {
		verdicts = append(verdicts, check(history, *timeout))
	}
	if err := json.NewEncoder(os.Stdout).Encode(verdicts); err != nil {
		log.Fatal(err)
	}
}
