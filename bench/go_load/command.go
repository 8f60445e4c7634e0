package main

import (
	"log"
	"math/rand/v2"
	"strconv"
	"strings"
)

// A command is written as "SET k# $ -> OK", and " ; " separates several. In a word, # stands for the
// number of the key. The word $ is a value of that key, and @ is the argument of -script.
//
// The reply is $ for such a value, "int" for any integer, ":N" for that integer, "*N" for an array of
// N items without a null, "bulk" for any string that is not null, or else that status.
type command struct {
	words []string
	reply string
}

func parseCommands(text string) (commands []command) {
	for one := range strings.SplitSeq(text, " ; ") {
		if words, reply, _ := strings.Cut(one, " -> "); words != "" {
			commands = append(commands, command{strings.Fields(words), reply})
		}
	}
	return commands
}

func (command command) send(c *connection, key int) {
	c.head('*', len(command.words))
	for _, word := range command.words {
		switch word {
		case "$":
			word = string(value(key, rand.Int()))
		case "@":
			word = *script
		default:
			if strings.Contains(word, "#") {
				word = strings.ReplaceAll(word, "#", strconv.Itoa(key))
			}
		}
		c.head('$', len(word))
		c.out = append(append(c.out, word...), "\r\n"...)
	}
}

func (command command) check(reply any, key int) {
	wanted, isRight := command.reply, false
	switch reply := reply.(type) {
	case string:
		isRight = wanted == reply
	case int:
		isRight = wanted == "int" || wanted == ":"+strconv.Itoa(reply)
	case []byte:
		isRight = wanted == "bulk" || wanted == "$" && counterOf(key, reply) >= 0
	case []any:
		isRight = wanted == "*"+strconv.Itoa(len(reply))
		for _, item := range reply {
			isRight = isRight && item != nil
		}
	}
	if !isRight {
		log.Fatalf("%s: got %.200v, wanted %s", command.words[0], reply, wanted)
	}
}
