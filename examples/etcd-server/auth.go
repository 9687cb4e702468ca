//go:build wavetank

package main

// A user may write what a role permits, until that is revoked. All members have the same users and roles.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"wavetank/service"
)

const root, password = "root", "password"

var setUpAuth = ifAuth(resumable(addUser(root), addUser(tenant), enableAuth))

func enableAuth(ctx context.Context) error { return errorOf(client().AuthEnable(ctx)) }

// addUser also adds a role with the same name, which may write the key with that name.
func addUser(name string) step {
	const readWrite = clientv3.PermissionType(clientv3.PermReadWrite)
	return resumable(
		func(ctx context.Context) error { return unlessPresent(client().UserAdd(ctx, name, password)) },
		func(ctx context.Context) error { return unlessPresent(client().RoleAdd(ctx, name)) },
		func(ctx context.Context) error { return errorOf(client().UserGrantRole(ctx, name, name)) },
		func(ctx context.Context) error {
			return errorOf(client().RoleGrantPermission(ctx, name, name, "", readWrite))
		},
	)
}

// unlessPresent ignores that an earlier attempt has already added a user or a role.
func unlessPresent[T any](_ T, err error) error {
	if errors.Is(err, rpctypes.ErrUserAlreadyExist) || errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
		return nil
	}
	return err
}

// logIn returns a context with the user's token, which takes precedence over the certificate of the connection.
func logIn(ctx context.Context, name string) (context.Context, error) {
	login, err := client().Authenticate(ctx, name, password)
	expect(ctx, !errors.Is(err, rpctypes.ErrAuthFailed), "a correct password is rejected", "that of %s", name)
	if err != nil {
		return nil, err
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, login.Token), nil
}

// revokeAccess lets a new user write for a while, and then ends that in one of five ways.
func revokeAccess(ctx context.Context, choice uint64) error {
	d, name := newDice(choice), fmt.Sprint("user", choice)
	if err := addUser(name)(ctx); err != nil {
		return err
	}
	asUser, err := logIn(ctx, name)
	if err != nil {
		return err
	}
	write := func(key string) error { return errorOf(client().Put(asUser, key, name)) }
	for range 1 + d.IntN(3) {
		expect(ctx, !errors.Is(write(name), rpctypes.ErrPermissionDenied), "a permitted write is denied", "to %s", name)
		time.Sleep(d.pause())
	}
	expect(ctx, write("reserved") != nil, "a write succeeds without permission", "by %s", name)
	switch d.IntN(5) {
	case 0:
		_, err = client().RoleRevokePermission(ctx, name, name, "")
	case 1:
		_, err = client().UserRevokeRole(ctx, name, name)
	case 2:
		_, err = client().RoleDelete(ctx, name)
	case 3:
		_, err = client().UserDelete(ctx, name)
	case 4:
		_, err = client().UserChangePassword(ctx, name, "another")
	}
	expect(ctx, err != nil || write(name) != nil, "a write succeeds after a revocation", "by %s", name)
	return err
}

// listAccess reads the names of all users and roles.
func listAccess(ctx context.Context, _ uint64) error {
	before, statusErr := client().AuthStatus(ctx)
	users, usersErr := client().UserList(ctx)
	roles, rolesErr := client().RoleList(ctx)
	if err := errors.Join(statusErr, usersErr, rolesErr); err != nil {
		return err
	}
	after, err := client().AuthStatus(ctx)
	if err == nil && after.AuthRevision == before.AuthRevision {
		service.Agree(ctx, "users and roles", fmt.Sprint("auth revision ", after.AuthRevision), fmt.Sprint(users.Users, roles.Roles))
	}
	return err
}
