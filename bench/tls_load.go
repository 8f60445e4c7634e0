// The load generator of tls.py: tls_load ADDRESS CA_FILE WORKLOAD COUNT. Prints a line when it is
// done, and keeps its connections until stdin ends.
package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
)

var payload = strings.Repeat("x", 128) + "\r\n"

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type client struct {
	net.Conn
	in *bufio.Reader
}

func (c client) send(text string) { must(io.WriteString(c, text)) }

// await reads until so many lines have begun with prefix.
func (c client) await(prefix string, count int) {
	for count > 0 {
		line := must(c.in.ReadSlice('\n'))
		if string(line) == "PING\r\n" {
			c.send("PONG\r\n")
		} else if len(line) >= len(prefix) && string(line[:len(prefix)]) == prefix {
			count--
		}
	}
}

func connect(config *tls.Config, subscribe string) client {
	socket := must(net.Dial("tcp", os.Args[1]))
	must(bufio.NewReader(socket).ReadSlice('\n'))
	secure := tls.Client(socket, config)
	c := client{secure, bufio.NewReader(secure)}
	c.send("CONNECT {\"verbose\":false,\"pedantic\":false}\r\n" + subscribe + "PING\r\n")
	c.await("PONG", 1)
	return c
}

// pass sends count times the message, window at a time, and with a reply each is answered.
func pass(config *tls.Config, count, window int, message, reply string) {
	from, to := connect(config, "SUB reply 1\r\n"), connect(config, "SUB load 1\r\n")
	messages, replies := strings.Repeat(message, window), strings.Repeat(reply, window)
	for ; count > 0; count -= window {
		from.send(messages)
		to.await("MSG", window)
		if reply != "" {
			to.send(replies)
			from.await("MSG", window)
		}
	}
}

func main() {
	// One curve that both servers have, and no resumed sessions.
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost", CurvePreferences: []tls.CurveID{tls.X25519}}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
	count := must(strconv.Atoi(os.Args[4]))
	var kept []client
	switch os.Args[3] {
	case "publish":
		pass(config, count, 1000, "PUB load 128\r\n"+payload, "")
	case "request":
		pass(config, count, 64, "PUB load reply 128\r\n"+payload, "PUB reply 128\r\n"+payload)
	case "connect-any": // Go's client then prefers X25519MLKEM768, which OpenSSL 3.0 lacks
		config.CurvePreferences = nil
		fallthrough
	case "connect":
		for range count {
			connect(config, "").Close()
		}
	case "idle":
		for range count {
			kept = append(kept, connect(config, ""))
		}
	default:
		log.Fatal("no such workload")
	}
	fmt.Println("done")
	must(io.ReadAll(os.Stdin))
	runtime.KeepAlive(kept)
}
