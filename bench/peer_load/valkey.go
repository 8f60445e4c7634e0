package main

import (
	"bufio"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"strconv"
	"time"
)

// A connection sends its commands when it has to wait for a reply, as ../load does.
type connection struct {
	net.Conn
	in  *bufio.Reader
	out []byte
}

func dial() *connection {
	c := &connection{Conn: must(net.Dial("tcp", *addresses))}
	c.in = bufio.NewReaderSize(c, 256<<10)
	return c
}

func (c *connection) Read(buffer []byte) (int, error) {
	if len(c.out) > 0 {
		must(c.Write(c.out))
		c.out = c.out[:0]
	}
	return c.Conn.Read(buffer)
}

func (c *connection) head(kind byte, count int) {
	c.out = append(strconv.AppendInt(append(c.out, kind), int64(count), 10), "\r\n"...)
}

// send takes strings and byte slices.
func (c *connection) send(words ...any) {
	c.head('*', len(words))
	for _, word := range words {
		data, isBytes := word.([]byte)
		if !isBytes {
			data = []byte(word.(string))
		}
		c.head('$', len(data))
		c.out = append(append(c.out, data...), "\r\n"...)
	}
}

// reply returns a status as a string, an int, a byte slice, a slice of these, or nil.
func (c *connection) reply() any {
	line := must(c.in.ReadSlice('\n'))
	kind, text := line[0], string(line[1:len(line)-2])
	switch {
	case kind == '-':
		log.Fatal(text)
	case kind == '+':
		return text
	case text == "-1":
		return nil
	}
	count := must(strconv.Atoi(text))
	switch kind {
	case '$':
		data := make([]byte, count+2)
		must(io.ReadFull(c.in, data))
		return data[:count]
	case '*':
		items := make([]any, count)
		for i := range items {
			items[i] = c.reply()
		}
		return items
	}
	return count
}

func (c *connection) ask(words ...any) any {
	c.send(words...)
	return c.reply()
}

// pipeline keeps a window of requests for random keys outstanding.
func pipeline(request, check func(key int)) figures {
	type slot struct {
		key   int
		began time.Time
	}
	slots, sent, m := make([]slot, *window), 0, newMeter()
	for done, goesOn := 0, true; goesOn || done < sent; done++ {
		for ; goesOn && sent < done+*window; sent++ {
			slots[sent%*window] = slot{rand.IntN(*keys), time.Now()}
			request(slots[sent%*window].key)
		}
		check(slots[done%*window].key)
		goesOn = m.add(slots[done%*window].began) && goesOn
	}
	return m.figures()
}

func (c *connection) fill(count int, request func(number int)) {
	for first := 0; first < count; first += 1000 {
		size := min(1000, count-first)
		for i := range size {
			request(first + i)
		}
		for range size {
			c.reply()
		}
	}
}

func filledValkey() *connection {
	c := dial()
	c.fill(*keys, func(key int) { c.send("SET", keyName(key), value(key, 0)) })
	return c
}

func (c *connection) counter(key int) int {
	return counterOf(key, c.ask("GET", keyName(key)).([]byte))
}

func valkeyPut() figures {
	c, puts := dial(), make([]int, *keys)
	result := pipeline(func(key int) {
		puts[key]++
		c.send("SET", keyName(key), value(key, puts[key]))
	}, func(int) { expect("SET", c.reply(), "OK") })
	for key, count := range puts[:min(200, *keys)] {
		if count > 0 {
			expect("the last put", c.counter(key), count)
		}
	}
	return result
}

func valkeyGet() figures {
	c := filledValkey()
	return pipeline(
		func(key int) { c.send("GET", keyName(key)) },
		func(key int) { counterOf(key, c.reply().([]byte)) })
}

func valkeySwap() figures {
	clients := []*connection{filledValkey()}
	for len(clients) < *conns {
		clients = append(clients, dial())
	}
	result, wins := inParallel(*conns, func(client, key int) {
		for c := clients[client]; ; {
			old := c.counter(key)
			if c.ask("SET", keyName(key), value(key, old+1), "IFEQ", value(key, old)) == "OK" {
				return
			}
		}
	})
	sum := 0
	for key := range *keys {
		sum += clients[0].counter(key)
	}
	expect("the sum of the counters", sum, wins)
	return result
}

func valkeyAppend() figures {
	c, acks := dial(), 0
	result := pipeline(
		func(int) { c.send("XADD", "stream", "*", "v", value(0, 0)) },
		func(int) { _ = c.reply().([]byte); acks++ })
	expect("XLEN", c.ask("XLEN", "stream").(int), acks)
	return result
}

// valkeyPull acknowledges each batch with one command.
func valkeyPull() figures {
	c := dial()
	c.fill(*messages, func(number int) { c.send("XADD", "stream", "*", "v", value(0, number)) })
	c.ask("XGROUP", "CREATE", "stream", "group", "0")
	asked, got, before := 0, 0, readUsage()
	for acks := 0; acks < *messages; {
		for ; asked < min(*messages, got+*window**batch); asked += *batch {
			c.send("XREADGROUP", "GROUP", "group", "c", "COUNT", strconv.Itoa(*batch), "STREAMS", "stream", ">")
		}
		reply := c.reply()
		if count, isAck := reply.(int); isAck {
			acks += count
			continue
		}
		ack := []any{"XACK", "stream", "group"}
		for _, entry := range reply.([]any)[0].([]any)[1].([]any) {
			id, fields := entry.([]any)[0], entry.([]any)[1].([]any)
			expect("the next message", counterOf(0, fields[1].([]byte)), got)
			ack = append(ack, id)
			got++
		}
		c.send(ack...)
	}
	return since(before, got)
}
