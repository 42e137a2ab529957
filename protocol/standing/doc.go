// Package standing answers two questions without any I/O: whether a copy of a topic is protected, and why not (Of), and
// which of two sites must follow the other (Compare). The machines, the server and clusterctl share these answers.
package standing
