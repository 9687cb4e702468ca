//go:build wavetank

// Relay is a store on n1, whose reads n2 passes on. Its argument names a bug that only a faithful Linux
// shows. Each bug has a scenario of the same name.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"time"

	"wavetank/service"
)

const (
	address = "n1:7000"
	timeout = time.Second
	// subscription is sent in place of a key.
	subscription = "*"
)

// bug is read before Args replaces the command line.
var bug = strings.Join(os.Args[1:], " ")

var isPrimary bool

func init() {
	service.Register(service.Service{Args: args, Get: get, Put: put, ClusterSizes: []int{2}})
}

func args(s service.Server) []string {
	isPrimary = s.ID == 1
	return nil
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if !isPrimary {
		subscribe()
	}
	go primary.run()
	listener, err := net.Listen("tcp", address)
	must(err)
	for {
		peer, err := listener.Accept()
		must(err)
		go serve(peer)
	}
}

func serve(peer net.Conn) {
	line, _ := bufio.NewReader(peer).ReadString('\n')
	if key := strings.TrimSpace(line); key == subscription {
		primary.setSubscriber(peer)
	} else {
		_, _ = fmt.Fprintln(peer, primary.get(key))
		_ = peer.Close()
	}
}

func subscribe() {
	for range time.Tick(timeout / 2) {
		if peer, err := net.DialTimeout("tcp", address, timeout); err == nil {
			_, _ = fmt.Fprintln(peer, subscription)
			_, _ = io.Copy(io.Discard, peer)
			_ = peer.Close()
		}
	}
}

func put(_ context.Context, key, value string) error {
	if !isPrimary {
		return service.ErrRefused
	}
	primary.put(key, value)
	return nil
}

func get(_ context.Context, key string) (string, error) {
	if isPrimary {
		return primary.get(key), nil
	}
	var deadline time.Time
	if bug != "no_timeout" {
		deadline = time.Now().Add(timeout)
	}
	peer, err := (&net.Dialer{Deadline: deadline}).Dial("tcp", address)
	if err != nil {
		return "", service.ErrRefused
	}
	defer peer.Close()
	must(peer.SetDeadline(deadline))
	_, _ = fmt.Fprintln(peer, key)
	line, err := bufio.NewReader(peer).ReadString('\n')
	if err == nil || bug == "end_taken_for_answer" && errors.Is(err, io.EOF) {
		return strings.TrimSpace(line), nil
	}
	return "", service.ErrRefused
}
