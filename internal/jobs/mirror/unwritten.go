package mirror

import "github.com/foci-store/foci/client"

// Delete this file when foci*.go defines these functions.

func newFociTarget(*Source, *client.Client, Spec) Target { panic("not written yet") }

func newFileSystemTarget(*Source, *client.Client, Spec) FileSystemTarget { panic("not written yet") }
