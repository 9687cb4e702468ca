//go:build wavetank

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"wavetank/service"
)

func init() {
	service.Register(service.Service{
		Args: args,
		Get: func(ctx context.Context, key string) (string, error) {
			return send(ctx, "GET", "/keys/"+key, "")
		},
		Put:    func(ctx context.Context, key, value string) error { return write(ctx, "PUT", "/keys/"+key, value) },
		Append: func(ctx context.Context, key, value string) error { return write(ctx, "POST", "/keys/"+key, value) },
		Delete: func(ctx context.Context, key string) error { return write(ctx, "DELETE", "/keys/"+key, "") },
		Status: status,
		AddMember: func(ctx context.Context, id int) error {
			return write(ctx, "PUT", "/members/"+service.Host(id), "")
		},
		RemoveMember: func(ctx context.Context, id int) error {
			return write(ctx, "DELETE", "/members/"+service.Host(id), "")
		},
		SnapshotLogs: []string{"snapshot complete"},
		RestoreLogs:  []string{"restored from snapshot", "Installed remote snapshot"},
	})
}

func args(s service.Server) []string {
	var hosts []string
	for id := 1; id <= s.Founders; id++ {
		hosts = append(hosts, service.Host(id))
	}
	return []string{
		"-name", service.Host(s.ID),
		"-founders", strings.Join(hosts, ","),
		"-snapshot-entries", fmt.Sprint(s.SnapshotEntries),
		"-snapshot-interval", "500ms",
		"-kept-entries", fmt.Sprint(s.KeptEntries),
	}
}

func status(ctx context.Context) (service.Status, error) {
	body, err := send(ctx, "GET", "/status", "")
	if err != nil {
		return service.Status{}, err
	}
	var r report
	err = json.Unmarshal([]byte(body), &r)
	return service.Status{IsLeader: r.IsLeader, Applied: r.Applied, State: r.Values}, err
}

func write(ctx context.Context, method, path, body string) error {
	_, err := send(ctx, method, path, body)
	return err
}

// send returns the body of the response.
func send(ctx context.Context, method, path, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://localhost:8080"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	switch response.StatusCode {
	case http.StatusOK:
		return string(answer), err
	case http.StatusMisdirectedRequest:
		return "", service.ErrRefused
	}
	return "", fmt.Errorf("%s: %s", response.Status, answer)
}
