package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// packet is the length of an MPEG transport stream packet. A stream can be played from any packet
// boundary.
const packet = 188

// ingest splits a film into clips of about size bytes and uploads them, followed by a playlist. The
// playlist goes last, so that a viewer never finds a clip missing.
func ingest(ctx context.Context, s *client.Session, film string, size int64) (clips int, err error) {
	f, err := os.Open(film)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	size = max(size/packet, 1) * packet
	title := filepath.Base(film)
	list := "#EXTM3U\n"
	for at := int64(0); at < info.Size(); at += size {
		clips++
		clip := fmt.Sprintf("%04d%s", clips, filepath.Ext(title))
		length := min(size, info.Size()-at)
		if err := upload(ctx, s, title+"/"+clip, io.NewSectionReader(f, at, length), length); err != nil {
			return clips, err
		}
		list += clip + "\n"
	}
	if clips == 0 {
		return 0, errors.New("the file is empty")
	}
	return clips, upload(ctx, s, title+"/list.m3u", strings.NewReader(list), int64(len(list)))
}

func upload(ctx context.Context, s *client.Session, key string, from io.Reader, size int64) error {
	_, err := s.Put(ctx, foci.Name{Bucket: bucket, Key: key}, from, size, client.PutOptions{})
	return err
}
