//go:build !linux

package main

import (
	"context"
	"errors"
	"io"
)

func compareSites(context.Context, io.Writer, options) error {
	return errors.New("-sites needs Linux, because it uses network namespaces")
}
