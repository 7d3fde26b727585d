// Package driver implements the three gRPC services of the Container Storage Interface (CSI).
//
// The [Controller] runs once in a Kubernetes cluster. It manages volumes with package provision, and grants them to nodes
// with package grant. The [Node] runs on every Kubernetes node. It uses package mounter to mount each volume once
// at its staging path, and gives each pod a bind mount of that path. [Node.KeepRepairing] replaces dead mounts.
//
// gRPC runs each request on a goroutine, and each check for dead mounts has a goroutine for each volume. Package serial
// orders the requests and the checks of one volume.
// The package's only lock, attachments.mu, is never held with another lock.
package driver

import (
	"context"
	"errors"
	"log/slog"
	"path"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/provision"
	"github.com/foci-store/foci/internal/base/release"
)

// DefaultName is the driver's name in storage classes and persistent volumes.
const DefaultName = "csi.foci-store.github.io"

// maxRequest is the size limit of a request, in bytes.
const maxRequest = 64 << 10

// NewServer returns a server with the identity service. The caller registers the controller or the node service.
func NewServer(name string) *grpc.Server {
	s := grpc.NewServer(grpc.MaxRecvMsgSize(maxRequest), grpc.UnaryInterceptor(intercept))
	csi.RegisterIdentityServer(s, identity{name: name})
	return s
}

// intercept converts and logs the errors of all calls. It never logs a request, which may hold secrets.
func intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	var response any
	var err error
	if r, ok := request.(interface{ GetSecrets() map[string]string }); ok && len(r.GetSecrets()) > 0 {
		err = invalid("the driver uses no secrets: remove the secret references from the class or the PersistentVolume")
	} else if response, err = handle(ctx, request); err == nil {
		return response, nil
	}
	s, isStatus := status.FromError(err)
	if !isStatus {
		s = status.New(codeOf(err), err.Error())
	}
	slog.Warn("a request has failed", "call", path.Base(info.FullMethod), "code", s.Code().String(), "err", s.Message())
	return nil, s.Err()
}

// codeOf returns the status code for an error. Kubernetes treats Aborted and Unavailable as work in progress, and keeps
// repeating the request even if the user has deleted the claim.
func codeOf(err error) codes.Code {
	if errors.Is(err, provision.ErrCapacity) {
		return codes.OutOfRange
	}
	switch foci.KindOf(err) {
	case foci.Invalid:
		return codes.InvalidArgument
	case foci.NotFound:
		return codes.NotFound
	case foci.Conflict:
		return codes.AlreadyExists
	case foci.PreconditionFailed:
		return codes.FailedPrecondition
	case foci.TooLarge:
		return codes.ResourceExhausted
	case foci.Corrupt:
		return codes.DataLoss
	case foci.Busy:
		return codes.Aborted
	}
	return codes.Unavailable
}

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// required fails if a field of a request is empty.
func required(field, value string) error {
	if value == "" {
		return invalid("the request has no %s", field)
	}
	return nil
}

type identity struct {
	csi.UnimplementedIdentityServer
	name string
}

// GetPluginInfo returns the driver's name and version.
func (i identity) GetPluginInfo(context.Context, *csi.GetPluginInfoRequest) (*csi.GetPluginInfoResponse, error) {
	return &csi.GetPluginInfoResponse{Name: i.name, VendorVersion: release.Version}, nil
}

// GetPluginCapabilities describes the driver as a whole, whichever service this process runs.
func (identity) GetPluginCapabilities(context.Context, *csi.GetPluginCapabilitiesRequest) (*csi.GetPluginCapabilitiesResponse, error) {
	return &csi.GetPluginCapabilitiesResponse{Capabilities: []*csi.PluginCapability{
		{Type: &csi.PluginCapability_Service_{Service: &csi.PluginCapability_Service{Type: csi.PluginCapability_Service_CONTROLLER_SERVICE}}},
		{Type: &csi.PluginCapability_VolumeExpansion_{VolumeExpansion: &csi.PluginCapability_VolumeExpansion{Type: csi.PluginCapability_VolumeExpansion_ONLINE}}},
	}}, nil
}

// Probe always succeeds, because a process listens only after it has started completely.
func (identity) Probe(context.Context, *csi.ProbeRequest) (*csi.ProbeResponse, error) {
	return &csi.ProbeResponse{Ready: wrapperspb.Bool(true)}, nil
}
