package command

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/foci-store/foci"
)

// maxHiddenInput limits the answers of [App.AskHidden], in bytes.
const maxHiddenInput = 64 << 10

// AskHidden prompts for one line per label, and keeps the terminal from showing the answers. Call it only if
// [App.Interactive] is true.
func (a *App) AskHidden(ctx context.Context, labels ...string) (answers []string, err error) {
	restore, err := disableEcho(a.Stdin.(*os.File))
	if err != nil {
		return nil, fmt.Errorf("cannot hide the input of this terminal: %w", err)
	}
	defer restore()
	in := bufio.NewReader(io.LimitReader(newInterruptible(ctx, a.Stdin), maxHiddenInput))
	for _, label := range labels {
		a.prompt(label + ": ")
		line, err := in.ReadString('\n')
		a.prompt("\n")
		if err != nil {
			return nil, foci.Errorf(foci.Canceled, "nothing was changed")
		}
		answers = append(answers, line)
	}
	return answers, nil
}
