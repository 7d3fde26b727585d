// Package chunkgc frees the chunks of large objects that no object names any more, or
// never did: of uploads that were given up, and of content that was replaced or removed.
//
// A head names an upload, and its chunks lie elsewhere on the ring. So the owner of a chunk
// asks all groups of the object, and frees the chunk only when each has said that no record
// which it keeps names the upload. That must stay true, so each first raises the watermark
// of the object's range beyond the age at which an upload may still be completed. Who then
// names the upload for the first time does so either at a version below the watermark, or
// when the upload is too old: a replica refuses both ([Collector.Admit]).
//
// Nothing here relies on clocks that agree: a replica judges the age by the versions of the
// chunks and of the head, and a watermark stays where it is.
package chunkgc
