# The groups of packages whose tests .ci/full and .ci/test run apart from the others.

# These have hundreds of tests with nodes.
with_nodes=(./cmd/atoll ./node/nodetest)

# Their tests add and remove network interfaces. Chromium gives up its page whenever that happens, so they never run beside it.
network_changers=(./cmd/performance ./cmd/release ./deploy/... ./jepsen/...)

# without PATTERN...: copies the packages of the standard input, apart from these.
without() {
	grep -vxF "$(go list "$@")"
}
