package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// An element has a name in a hash, set or sorted set, and an id as its name in a stream.
type element struct {
	name, value string
	score       int
}

// A collection is never changed in place, as Porcupine keeps earlier states.
type collection struct {
	elements []element // Those of a hash, set or sorted set are ordered by score and name.
	entries  int       // So many entries were added to the stream.
}

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func array(replies ...string) string {
	return fmt.Sprintf("*%d\r\n%s", len(replies), strings.Join(replies, ""))
}

func arrayOf[T any](items []T, reply func(T) []string) string {
	var replies []string
	for _, item := range items {
		replies = append(replies, reply(item)...)
	}
	return array(replies...)
}

func flagReply(isSet bool) string {
	if isSet {
		return integer(1)
	}
	return integer(0)
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return value
}

func (c *collection) equal(other *collection) bool {
	return c.entries == other.entries && slices.Equal(c.elements, other.elements)
}

func (c *collection) find(name string) (element, bool) {
	if at := slices.IndexFunc(c.elements, func(e element) bool { return e.name == name }); at >= 0 {
		return c.elements[at], true
	}
	return element{name: name}, false
}

func (c *collection) push(e element) { c.elements = append(slices.Clip(c.elements), e) }

func (c *collection) pop() (element, bool) {
	if len(c.elements) == 0 {
		return element{}, false
	}
	first := c.elements[0]
	c.elements = c.elements[1:]
	return first, true
}

func (c *collection) remove(name string) bool {
	_, found := c.find(name)
	c.elements = slices.DeleteFunc(slices.Clone(c.elements), func(e element) bool { return e.name == name })
	return found
}

// put tells whether the name is new.
func (c *collection) put(e element) bool {
	found := c.remove(e.name)
	c.push(e)
	slices.SortFunc(c.elements, func(a, b element) int {
		return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.name, b.name))
	})
	return !found
}

func withScore(e element) []string { return []string{bulk(e.name), bulk(strconv.Itoa(e.score))} }

func (c *collection) read(words []string) string {
	switch words[0] {
	case "LRANGE": // 0 -1
		return arrayOf(c.elements, func(e element) []string { return []string{bulk(e.value)} })
	case "HMGET":
		return arrayOf(words[2:], func(name string) []string {
			if e, found := c.find(name); found {
				return []string{bulk(e.value)}
			}
			return []string{absent}
		})
	case "SMISMEMBER":
		return arrayOf(words[2:], func(name string) []string {
			_, found := c.find(name)
			return []string{flagReply(found)}
		})
	case "ZRANGE": // 0 -1 WITHSCORES
		return arrayOf(c.elements, withScore)
	case "XRANGE": // - +
		return arrayOf(c.elements, func(e element) []string {
			return []string{array(bulk(e.name), array(bulk("field"), bulk(e.value)))}
		})
	default:
		panic("unknown command " + words[0])
	}
}

// runOnCollection knows the commands in the forms that the clients send.
func (db *database) runOnCollection(words []string) string {
	switch c := &db.find(words[1]).collection; words[0] {
	case "RPUSH":
		c.push(element{value: words[2]})
		return integer(int64(len(c.elements)))
	case "LPOP", "LMOVE": // LEFT RIGHT
		e, found := c.pop()
		if !found {
			return absent
		}
		if words[0] == "LMOVE" {
			db.find(words[2]).push(e)
		}
		return bulk(e.value)
	case "HSET":
		return flagReply(c.put(element{name: words[2], value: words[3]}))
	case "SADD":
		return flagReply(c.put(element{name: words[2]}))
	case "HDEL", "SREM":
		return flagReply(c.remove(words[2]))
	case "SMOVE":
		found := c.remove(words[3])
		if found {
			db.find(words[2]).put(element{name: words[3]})
		}
		return flagReply(found)
	case "ZINCRBY":
		e, _ := c.find(words[3])
		e.score += number(words[2])
		c.put(e)
		return bulk(strconv.Itoa(e.score))
	case "ZPOPMIN":
		if e, found := c.pop(); found {
			return array(withScore(e)...)
		}
		return array()
	case "XADD": // MAXLEN n 1-* field value
		id := fmt.Sprintf("1-%d", c.entries)
		c.entries++
		c.push(element{name: id, value: words[6]})
		c.elements = c.elements[max(len(c.elements)-number(words[3]), 0):]
		return bulk(id)
	default:
		return c.read(words)
	}
}
