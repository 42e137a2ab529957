// Command cli is clusterctl at its original import path. Install ./cli/clusterctl to get the usual binary name.
package main

import "lockstep/cli/internal/ctl"

func main() { ctl.Main() }
