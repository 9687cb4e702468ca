//go:build wavetank

package main

// Clients reach their server directly, with a certificate, or through etcd's gRPC proxy.

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/proxy/grpcproxy"
	"google.golang.org/grpc"

	"wavetank/service"
)

const serverAddress, proxyAddress = "localhost:2379", "localhost:23790"

var client = sync.OnceValue(func() *clientv3.Client { return connect(serverAddress) })

func connect(address string) *clientv3.Client {
	config := clientv3.Config{Endpoints: []string{address}}
	if workload() == "auth" {
		config.TLS = &tls.Config{Certificates: []tls.Certificate{certificate()}, RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AddCert(certificate().Leaf)
		config.DialOptions = []grpc.DialOption{grpc.WithChainUnaryInterceptor(withoutRefresh)}
	}
	c, err := clientv3.New(config)
	must(err)
	return c
}

// withoutRefresh prevents a token refresh, in which etcd 3.5's client panics if it has no password.
func withoutRefresh(ctx context.Context, method string, request, reply any, connection *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	err := invoke(ctx, method, request, reply, connection, options...)
	if known := rpctypes.Error(err); known == rpctypes.ErrInvalidAuthToken || known == rpctypes.ErrAuthOldRevision {
		// The library must not recognise the error, so it is not wrapped.
		return fmt.Errorf("the login is not valid: %v", known)
	}
	return err
}

// frontend uses the proxy if the workload has one. A server cannot start another program, so this serves
// the handlers of `etcd grpc-proxy` in the same process.
var frontend = sync.OnceValue(func() *clientv3.Client {
	if workload() != "proxy" {
		return client()
	}
	backend, server := connect(serverAddress), grpc.NewServer()
	keys, _ := grpcproxy.NewKvProxy(backend)
	watches, _ := grpcproxy.NewWatchProxy(context.Background(), backend.GetLogger(), backend)
	leases, _ := grpcproxy.NewLeaseProxy(context.Background(), backend)
	pb.RegisterKVServer(server, keys)
	pb.RegisterWatchServer(server, watches)
	pb.RegisterLeaseServer(server, leases)
	listener, err := net.Listen("tcp", proxyAddress)
	must(err)
	go func() { must(server.Serve(listener)) }()
	return connect(proxyAddress)
})

// certificate identifies both the server and the user root. Unlike a password, it works without a
// quorum, which Status needs.
var certificate = sync.OnceValue(func() tls.Certificate {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: root}, DNSNames: []string{"localhost"}, NotAfter: time.Now().AddDate(1, 0, 0),
	}
	encoded, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(err)
	leaf, err := x509.ParseCertificate(encoded)
	must(err)
	return tls.Certificate{Certificate: [][]byte{encoded}, PrivateKey: private, Leaf: leaf}
})

const authOptions = `
listen-client-urls: https://localhost:2379
advertise-client-urls: https://localhost:2379
client-transport-security: {cert-file: root.pem, key-file: root.pem, trusted-ca-file: ca.pem, client-cert-auth: true}
bcrypt-cost: 4
`

// configureAuth writes the server's keys, and returns the options that name them.
func configureAuth() string {
	key, err := x509.MarshalPKCS8PrivateKey(certificate().PrivateKey)
	must(err)
	public := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate().Leaf.Raw})
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	must(os.WriteFile("ca.pem", public, 0o600))
	must(os.WriteFile("root.pem", append(public, private...), 0o600))
	if service.Setting("tokens") == "simple" {
		return authOptions
	}
	must(os.WriteFile("jwt.key", []byte("the same on all servers"), 0o600))
	return authOptions + "auth-token: jwt,sign-method=HS256,priv-key=jwt.key\n"
}
