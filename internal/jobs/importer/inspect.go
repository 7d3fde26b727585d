package importer

import (
	"bufio"
	"compress/flate"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/url"
	"strings"
)

// MinIO's administration call inspect-data returns the files that match a pattern from all drives. The response has a format
// byte, a key, and a ZIP archive that is encrypted with that key. An import needs only the names in the archive.

const (
	// maxInspectedFiles bounds the memory for the names of an archive.
	maxInspectedFiles = 1 << 20
	// metadataFile is the file that makes a directory an object.
	metadataFile = "/xl.meta"
	// driveFile is a file that the archive has once for each drive.
	driveFile = "/.minio.sys/format.json"
)

// objectDirectories returns the directories of all objects in a folder of MinIO, relative to the bucket.
func (s *source) objectDirectories(ctx context.Context, bucket, folder string) (map[string]bool, error) {
	query := url.Values{"volume": {bucket}, "file": {folder + "**" + metadataFile}}
	body, err := s.store.MinIOAdmin(ctx, bucket, "inspect-data", query)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	archive, err := newSealedReader(body)
	if err != nil {
		return nil, err
	}
	names, err := archiveNames(archive)
	if err != nil {
		return nil, err
	}
	return directoriesOf(names, bucket)
}

// directoriesOf removes the host, the drive and the bucket from the names of metadata files.
func directoriesOf(names []string, bucket string) (map[string]bool, error) {
	roots := map[string]bool{}
	for _, name := range names {
		if drive, ok := strings.CutSuffix(name, driveFile); ok {
			roots[drive+"/"+bucket+"/"] = true
		}
	}
	directories := map[string]bool{}
	for _, name := range names {
		path, ok := strings.CutSuffix(name, metadataFile)
		if !ok {
			continue
		}
		end := 1
		for end < len(path) && (path[end-1] != '/' || !roots[path[:end]]) {
			end++
		}
		if end >= len(path) {
			return nil, errUnknownFormat
		}
		directories[path[end:]] = true
	}
	return directories, nil
}

// archiveNames reads a ZIP archive of deflated files to its end, and returns their names. Unlike archive/zip, it needs no
// copy of the archive, which includes the content of small objects.
func archiveNames(archive io.Reader) (names []string, err error) {
	const fileSignature, indexSignature, descriptorSize = "PK\x03\x04", "PK\x01\x02", 16
	r := bufio.NewReader(archive)
	content := flate.NewReader(r)
	for len(names) < maxInspectedFiles {
		var header [30]byte
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return nil, err
		}
		if string(header[:4]) == indexSignature {
			_, err := io.Copy(io.Discard, r)
			return names, err
		}
		if string(header[:4]) != fileSignature {
			return nil, errUnknownFormat
		}
		nameSize, extraSize := int(binary.LittleEndian.Uint16(header[26:])), int(binary.LittleEndian.Uint16(header[28:]))
		fields := make([]byte, nameSize+extraSize)
		if _, err := io.ReadFull(r, fields); err != nil {
			return nil, err
		}
		names = append(names, string(fields[:nameSize]))
		if err := content.(flate.Resetter).Reset(r, nil); err != nil {
			return nil, err
		}
		if _, err := io.Copy(io.Discard, content); err != nil {
			return nil, err
		}
		if _, err := r.Discard(descriptorSize); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("the drives have more than %d matching files", maxInspectedFiles)
}
