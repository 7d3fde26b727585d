package objectcmd

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/command"
)

// maxCursorBytes limits the size of a cursor file. A cursor takes 65 bytes for each backend.
const maxCursorBytes = 8 << 20

// prefixWatch is one run of foci watch -r.
type prefixWatch struct {
	app            *command.App
	bucket, prefix string
	cursorFile     string
	limit          int // limit is the number of changes after which the command exits, or 0.
}

// changeLine is one change, or a gap.
type changeLine struct {
	Key       string           `json:"key"`
	At        time.Time        `json:"at"` // At is when this process learned of the change.
	Change    string           `json:"change"`
	Version   string           `json:"version,omitempty"`
	VersionID client.VersionID `json:"version_id,omitempty"`
	Size      int64            `json:"size"`
}

func (w *prefixWatch) run(ctx context.Context, s *client.Session) error {
	cursor, err := w.loadCursor()
	if err != nil {
		return err
	}
	feed, err := s.Changes(ctx, w.bucket, client.ChangeOptions{Prefix: w.prefix, Cursor: cursor})
	if err != nil {
		return err
	}
	if err := w.saveCursor(feed.Cursor()); err != nil {
		return err
	}
	for shown, waiting := 0, false; w.limit == 0 || shown < w.limit; {
		batch, err := feed.Next(ctx)
		wasWaiting := waiting
		if waiting = foci.KindOf(err) == foci.NoQuorum; waiting {
			if !wasWaiting {
				w.app.Message("waiting: %s", w.app.ErrorText(err))
			}
			continue
		}
		if err != nil {
			return err
		}
		lines := w.linesOf(&batch)
		// If the cursor is saved, always print the whole batch. The cursor points past the batch, so the next run would
		// skip any lines that were left out.
		if w.limit > 0 && w.cursorFile == "" {
			lines = lines[:min(len(lines), w.limit-shown)]
		}
		if err := w.print(lines); err != nil {
			return err
		}
		if err := w.saveCursor(batch.Cursor); err != nil {
			return err
		}
		shown += len(lines)
	}
	return nil
}

func (w *prefixWatch) linesOf(b *client.ChangeBatch) (lines []changeLine) {
	if b.Gap {
		lines = append(lines, changeLine{Key: w.bucket + "/" + w.prefix, Change: "gap"})
	}
	for _, c := range b.Changes {
		lines = append(lines, changeLine{Key: w.bucket + "/" + c.Key, Change: c.Kind.String(), Version: c.Version.String(), VersionID: c.VersionID, Size: c.Size})
	}
	return lines
}

func (w *prefixWatch) print(lines []changeLine) error {
	for _, l := range lines {
		l.At = time.Now()
		err := w.app.Print(&l, func() error {
			if l.Version == "" {
				return w.app.Line("gap: some changes below %s are missing; list the prefix again", command.Printable(l.Key))
			}
			return w.app.Line("%s  %-14s  %s", command.FormatTime(l.At), l.Change, command.Printable(l.Key))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// loadCursor returns the saved cursor, or "" if there is no cursor file yet.
func (w *prefixWatch) loadCursor() (client.ChangeCursor, error) {
	if w.cursorFile == "" {
		return "", nil
	}
	text, err := files.ReadTextFile(files.OS(), w.cursorFile, maxCursorBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err == nil && len(text) == 0:
		return "", &foci.Error{Kind: foci.Invalid, Where: w.cursorFile, Msg: "the cursor file is empty", Fix: "remove the file to start at the present"}
	}
	return client.ChangeCursor(text), err
}

func (w *prefixWatch) saveCursor(c client.ChangeCursor) error {
	if w.cursorFile == "" {
		return nil
	}
	return files.OS().WriteFile(w.cursorFile, []byte(c+"\n"))
}
