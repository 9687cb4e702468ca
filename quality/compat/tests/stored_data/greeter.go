//go:build wavetank

// Greeter's servers each greet the first one over TCP, and log its answer. It uses only names that
// every release has.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"time"

	"wavetank/service"
)

func init() {
	service.Register(service.Service{
		Args:            func(s service.Server) []string { return []string{strconv.Itoa(s.ID)} },
		Get:             func(context.Context, string) (string, error) { return "", service.ErrRefused },
		Put:             func(context.Context, string, string) error { return service.ErrRefused },
		ElectionTimeout: time.Second,
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func greet(name string) {
	// By then, all servers listen.
	time.Sleep(time.Second)
	connection := must(net.Dial("tcp", service.Host(1)+":7000"))
	must(fmt.Fprintln(connection, name))
	var answer string
	must(fmt.Fscanln(connection, &answer))
	log.Println("the answer is", answer)
}

func main() {
	listener := must(net.Listen("tcp", ":7000"))
	go greet(os.Args[1])
	for {
		connection := must(listener.Accept())
		var name string
		must(fmt.Fscanln(connection, &name))
		must(fmt.Fprintln(connection, "hello-"+name))
		connection.Close()
	}
}
