// It is a module of its own, so that clusterd does not depend on the SDK.
module lockstep/testgrafana

go 1.27.0

require github.com/grafana/grafana-foundation-sdk/go v0.0.22
