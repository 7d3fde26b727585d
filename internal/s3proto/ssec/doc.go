// Package ssec implements server-side encryption with customer-provided keys (SSE-C).
//
// There are three levels of keys:
//
//  1. The [CustomerKey] arrives with each request and is never stored.
//  2. Each object or multipart upload has a random [ObjectKey]. Its [Envelope] holds the object key,
//     encrypted with a key that is derived from the customer key.
//  3. Each stream has a key that is derived from the object key, the part number and a random salt.
//     A stream is one attempt to upload a part, or the content of a single-request object (part 0).
//
// A stream uses the STREAM construction with AES-256-GCM. The plaintext is split into blocks of 64 KiB,
// and the nonce of a block consists of its index and a flag that marks the last block. A stored block is
//
//	salt (16 bytes) | ciphertext | tag (16 bytes)
//
// Every block repeats the salt of its stream, so that a range needs one contiguous read. The stored
// content of a multipart object is the concatenation of its streams, which a [Layout] describes.
//
// The package starts no goroutines and takes no locks.
package ssec
