// Command clusterctl administers the mirrors, brokers and journals of a clusterd.
package main

import "lockstep/cli/internal/ctl"

func main() { ctl.Main() }
