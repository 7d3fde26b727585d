package main

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
)

func init() {
	tasks["write-report"] = writeReport
	tasks["read-report"] = readReport
	tasks["snapshot"] = snapshot
}

// writeReport replaces the file "report" with the standard input. Its argument is a file system.
func writeReport(ctx context.Context, c *client.Client, args []string) {
	f := must(focifs.Open(ctx, c, args[0], focifs.Options{}))
	must(0, errors.Join(f.WriteFile("report", must(io.ReadAll(os.Stdin)), 0o600), f.Close()))
}

// readReport prints the file "report". Its arguments are a file system and a snapshot, which may be empty.
func readReport(ctx context.Context, c *client.Client, args []string) {
	f := must(focifs.Open(ctx, c, args[0], focifs.Options{ReadOnly: true, Snapshot: args[1]}))
	must(os.Stdout.Write(must(f.ReadFile("report"))))
	must(0, f.Close())
}

// snapshot describes every file of a snapshot. Its arguments are a file system and the snapshot.
func snapshot(ctx context.Context, c *client.Client, args []string) {
	f := must(focifs.Open(ctx, c, args[0], focifs.Options{Snapshot: args[1]}))
	describe(f)
	must(0, f.Close())
}
