//go:build !mutants

package metasync

const (
	limitOffsetsToCopy       = true // a copied offset never points beyond the end of the copy
	copyBeforeOpening        = true // a topic becomes writable only after its final metadata is stored
	followBrokerDefaults     = true // settings that delete or refuse data follow the source even where it inherits them
	noCleanupOnStaleSettings = true // retention and compaction wait for settings that the source has confirmed
)
