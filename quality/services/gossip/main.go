//go:build wavetank

// Gossip is a service whose servers find each other with HashiCorp's memberlist, over UDP and TCP. n1 keeps
// the values, and serves only while it knows all servers to be alive. So the cluster recovers only if
// the gossip works.
package main

import (
	"context"
	"errors"
	"io/fs"
	"log"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"wavetank/service"
)

var (
	server  service.Server
	members *memberlist.Memberlist
	lock    sync.Mutex
)

func init() {
	service.Register(service.Service{Args: args, Get: get, Put: put, ClusterSizes: []int{3}, NoFailover: true})
}

func args(s service.Server) []string {
	server = s
	return nil
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func serves() bool {
	return server.ID == 1 && members != nil && members.NumMembers() == server.Founders
}

func get(_ context.Context, key string) (string, error) {
	if !serves() {
		return "", service.ErrRefused
	}
	lock.Lock()
	defer lock.Unlock()
	value, err := os.ReadFile(key)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(value), err
}

func put(_ context.Context, key, value string) error {
	if !serves() {
		return service.ErrRefused
	}
	lock.Lock()
	defer lock.Unlock()
	must(os.WriteFile("next", []byte(value), 0o600))
	syscall.Sync()
	must(os.Rename("next", key))
	syscall.Sync()
	return nil
}

// A logger prints the changes of the member list.
type logger struct{}

func (logger) NotifyJoin(node *memberlist.Node)  { log.Print(node.Name, " has joined") }
func (logger) NotifyLeave(node *memberlist.Node) { log.Print(node.Name, " has left") }
func (logger) NotifyUpdate(*memberlist.Node)     {}

func main() {
	// The last process may have been killed before its sync.
	syscall.Sync()
	addresses, err := net.LookupHost(service.Host(server.ID))
	must(err)
	config := memberlist.DefaultLANConfig()
	// Otherwise, memberlist runs another program to find an address.
	config.AdvertiseAddr = addresses[0]
	config.Events = logger{}
	members, err = memberlist.Create(config)
	must(err)
	next := service.Host(server.ID%server.Founders + 1)
	for range time.Tick(time.Second) {
		if members.NumMembers() < server.Founders {
			_, _ = members.Join([]string{next})
		}
	}
}
