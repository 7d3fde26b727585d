package bucketcmd

import (
	"io"

	"github.com/foci-store/foci/internal/cli/command"
)

// ReadSecret reads a secret as --secret does.
func ReadSecret(path string, stdin io.Reader) (string, error) {
	return (&secretFlag{path}).read(&command.App{Stdin: stdin})
}

const MaxSecretFile = maxSecretFile

var ReplaceSecret = replaceSecret
