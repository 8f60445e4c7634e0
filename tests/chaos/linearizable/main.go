// Linearizable reads the history of a key-value bucket as JSON from standard input, and has
// Porcupine check each key. It prints the keys that fail, and then exits with 1.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/anishathalye/porcupine"
)

// Every write has a value of its own, so values stand for revisions. "" is an absent key.
type operation struct {
	Kind         string // get, put, swap, or refused: a swap that found another value
	Key          string
	Value        string
	Expected     string
	Call, Return int64
}

var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		switch op := input.(operation); op.Kind {
		case "get":
			return state == op.Value, state
		case "put":
			return true, op.Value
		case "swap":
			return state == op.Expected, op.Value
		case "refused":
			return state != op.Expected, state
		default:
			panic("unknown operation " + op.Kind)
		}
	},
}

func main() {
	var history []operation
	if err := json.NewDecoder(os.Stdin).Decode(&history); err != nil {
		log.Fatal(err)
	}
	byKey := map[string][]porcupine.Operation{}
	for _, op := range history {
		byKey[op.Key] = append(byKey[op.Key], porcupine.Operation{Input: op, Call: op.Call, Return: op.Return})
	}
	code := 0
	for key, operations := range byKey {
		if !porcupine.CheckOperations(register, operations) {
			fmt.Println(key)
			code = 1
		}
	}
	os.Exit(code)
}
