//go:build wavetank

package main

// This file does what etcd's maintenance guide asks of an operator.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	maxInterval = 10 * time.Second
	taskTimeout = 2 * time.Second
)

var tasks = []struct {
	name string
	run  func(context.Context) error
}{{"compact", compact}, {"defragment", defragment}, {"list alarms", listAlarms}}

// operate runs random tasks on this server. A task may fail, as any request may during a fault.
func operate() {
	for {
		time.Sleep(rand.N(maxInterval))
		task := tasks[rand.N(len(tasks))]
		fmt.Println("operator:", task.name)
		ctx, cancel := context.WithTimeout(context.Background(), taskTimeout)
		_ = task.run(ctx)
		cancel()
	}
}

func compact(ctx context.Context) error {
	now, err := client().Get(ctx, "any", clientv3.WithSerializable())
	if err != nil {
		return err
	}
	_, err = client().Compact(ctx, now.Header.Revision)
	return err
}

func defragment(ctx context.Context) error {
	_, err := pb.NewMaintenanceClient(client().ActiveConnection()).Defragment(ctx, &pb.DefragmentRequest{})
	return err
}

func listAlarms(ctx context.Context) error {
	_, err := client().AlarmList(ctx)
	return err
}
