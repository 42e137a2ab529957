// Package disk holds the file system calls that differ between Linux, macOS and Windows.
// Windows is included because clusterctl reads copies of data directories there.
package disk
