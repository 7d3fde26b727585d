package auth

import (
	"log/slog"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/base/files"
)

// Keys holds a process's cluster keys. The first key signs, and all keys are
// trusted. The file is reloaded when it changes. If the new file is invalid,
// the error is logged and the old keys stay in use.
type Keys struct {
	log   *slog.Logger
	read  func() ([]Key, error) // nil if the keys are fixed
	stamp func() string
	// succession is the file that names the former authorities whose clients a node still accepts; see succession.go.
	// It is nil if the keys are fixed.
	succession *successionFile

	mu          sync.Mutex
	list        []Key
	checkedAt   time.Time
	loadedStamp string // modification time, size and mode of the loaded file; see stamps
	lastError
}

// FixedKeys returns a fixed set of keys that has no file.
func FixedKeys(keys ...Key) *Keys { return &Keys{list: keys} }

// LoadKeys reads a file with cluster keys and watches it.
func LoadKeys(fs files.FS, path string, log *slog.Logger) (*Keys, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	k := &Keys{log: log, stamp: func() string { return stamps(fs, path) }, checkedAt: time.Now()}
	k.succession = &successionFile{fs: fs, path: SuccessionFile(path), log: log}
	k.read = func() ([]Key, error) {
		text, err := readFile(fs, path, maxText, true)
		if err != nil {
			return nil, err
		}
		keys, err := ParseKeys(text)
		if err != nil {
			err = withPath(path, err)
		}
		return keys, err
	}
	k.loadedStamp = k.stamp()
	var err error
	k.list, err = k.read()
	return k, err
}

// Derive calls [Key.Derive] with label on each key that is currently valid.
func (k *Keys) Derive(label string, now time.Time) (out [][KeySize]byte) {
	for _, key := range k.All(now) {
		out = append(out, key.Derive(label))
	}
	return out
}

// All returns the keys that are currently valid. It checks the file for changes at most once a second.
func (k *Keys) All(now time.Time) []Key {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.read == nil || now.Sub(k.checkedAt) < ReloadInterval {
		return k.list
	}
	k.checkedAt = now
	stamp := k.stamp()
	if stamp == k.loadedStamp && k.last == "" {
		return k.list
	}
	list, err := k.read()
	if k.isNew(err) {
		k.log.Error("the new cluster keys cannot be used; the old ones stay in use", "err", err)
	}
	if err == nil {
		k.loadedStamp = stamp // only on success, to keep retrying: a fix such as chown leaves the modification time, size and mode unchanged
	}
	if err != nil {
		return k.list
	}
	k.list = list
	k.log.Info("cluster keys reloaded", "keys", len(list))
	return k.list
}

// Recheck makes the next call of [Keys.All] check the file. It does nothing if k is nil.
func (k *Keys) Recheck() {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.checkedAt = time.Time{}
}

// FileError says why the key file cannot be loaded, or returns "" if the file is valid or k has no file.
func (k *Keys) FileError(now time.Time) string {
	if k == nil {
		return ""
	}
	k.All(now)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.last
}
