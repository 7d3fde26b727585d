package client

import (
	"fmt"
	"io"
)

// stream reads content of unknown size. Only io.EOF itself marks the end of the content. Any other
// error is wrapped and returned by every later Read. Otherwise an io.ErrUnexpectedEOF from the source,
// such as a truncated HTTP body, could be mistaken for a last chunk that is shorter than its buffer.
type stream struct {
	from io.Reader
	err  error
}

// streamOf returns r, wrapped in a stream if its size is unknown.
func streamOf(r io.Reader, size int64) io.Reader {
	if size >= 0 {
		return r
	}
	return &stream{from: r}
}

func (s *stream) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.from.Read(p)
	if s.err = err; err != nil && err != io.EOF {
		s.err = fmt.Errorf("%w", err)
	}
	return n, s.err
}
