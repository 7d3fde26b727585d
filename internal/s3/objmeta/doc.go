// Package objmeta handles the S3 attributes of an object, which are stored as its Foci metadata. It
// also derives ETags and evaluates ranges and conditional headers. It has no state.
package objmeta
