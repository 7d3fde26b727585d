package main

import (
	"context"
	"errors"
	"io/fs"
	"log"
	"net"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// register serves the kubelet's plugin registration. It encodes the two small messages itself, because their generated
// code is in a Kubernetes module.
func register(driver, kubeletPath string) error {
	var encoded []byte
	for i, field := range []string{"CSIPlugin", driver, kubeletPath, "1.0.0"} { // The type, the name, the endpoint and a version.
		encoded = protowire.AppendTag(encoded, protowire.Number(i+1), protowire.BytesType)
		encoded = protowire.AppendString(encoded, field)
	}
	getInfo := func(any, context.Context, func(any) error, grpc.UnaryServerInterceptor) (any, error) {
		info := new(emptypb.Empty)
		info.ProtoReflect().SetUnknown(encoded)
		return info, nil
	}
	notify := func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		var registered wrapperspb.BoolValue // The status has this field first, and then the text of an error.
		if err := decode(&registered); err != nil || !registered.Value {
			log.Fatalf("the kubelet has refused the driver: %q (%v)", registered.ProtoReflect().GetUnknown(), err)
		}
		return new(emptypb.Empty), nil
	}
	s := grpc.NewServer()
	s.RegisterService(&grpc.ServiceDesc{
		ServiceName: "pluginregistration.Registration",
		Methods:     []grpc.MethodDesc{{MethodName: "GetInfo", Handler: getInfo}, {MethodName: "NotifyRegistrationStatus", Handler: notify}},
	}, nil)

	socket := "/registration/" + driver + "-reg.sock"
	if err := os.Remove(socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	l, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	return s.Serve(l)
}
