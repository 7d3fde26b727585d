package bucketcmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

const minSizeFlag = "erasure-min-size"

// addMinSize adds --erasure-min-size to a command. The size stays zero unless the flag is given.
func addMinSize(c *cobra.Command, size *int64) {
	c.Flags().Var((*display.Size)(size), minSizeFlag, "store objects above this size as shards, from 16KiB to 256KiB; a new bucket has 256KiB, or 16KiB with a wide code such as 8+2")
	c.Flags().Lookup(minSizeFlag).DefValue = "" // Show no default, because a bucket keeps its minimum size without the flag.
}

// checkMinSize validates the value of --erasure-min-size, if the flag was given.
func checkMinSize(c *cobra.Command, size int64) error {
	if !c.Flags().Changed(minSizeFlag) {
		return nil
	}
	return command.Usage(erasure.CheckMinSize(size))
}

// presentCode returns the code of a bucket whose minimum size is to change.
func presentCode(cl *client.Client, bucket string) (string, error) {
	e := cl.Bucket(bucket).Erasure
	if e == nil || e.State == string(erasure.Expanding) || e.State == string(erasure.Leaving) {
		return "", &foci.Error{
			Kind: foci.Invalid, Where: layout.RegroupSubject(bucket), Msg: "a minimum size applies only to a bucket with an erasure code",
			Fix: "give a code too, such as --erasure 4+2",
		}
	}
	return e.Code, nil
}

// minSizeSuffix returns the text that shows a minimum size after an erasure code, or "" if the size is zero.
func minSizeSuffix(size int64) string {
	if size == 0 {
		return ""
	}
	return " for objects above " + display.Size(size).String()
}

// ownMinSize returns a bucket's minimum size, or zero if the bucket has the default.
func ownMinSize(e *client.BucketErasure) int64 {
	if e.MinSize == record.MinCoded {
		return 0
	}
	return e.MinSize
}
