# What .ci/run, .ci/full and .ci/slow share: the environment, the timing of steps, and the steps that several of them have.

# With CI set, a test that lacks something it needs fails instead of skipping.
export CI=true
# Every run runs every test, also where the last run's results are still known. All is compiled as releases are, so that a package
# is compiled once, and once more for the race detector. golangci-lint does all that go vet does, so that no test has to again.
export GOFLAGS='-count=1 -trimpath -vet=off'
export CGO_ENABLED=0

golangci=github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0

step_times=()
failed_steps=()

# step NAME COMMAND...: runs a command and records how long it took. The next steps run even if it fails.
step() {
	local name=$1 began=$SECONDS outcome=ok
	shift
	printf '\n== %s\n' "$name"
	if ! "$@"; then
		outcome=FAILED
		failed_steps+=("$name")
	fi
	step_times+=("$(printf '%5d s  %-6s  %s' $((SECONDS - began)) $outcome "$name")")
	printf '== %s\n' "${step_times[-1]}"
}

# finish prints the time of each step, and ends the script.
finish() {
	printf '\n== steps\n'
	printf '%s\n' "${step_times[@]}"
	printf '%5d s  in all\n' "$SECONDS"
	exit $((${#failed_steps[@]} > 0))
}

finish_if_failed() {
	[ ${#failed_steps[@]} = 0 ] || finish
}

# start_beside COMMAND...: is for work that only computes and has no deadlines. It gets the processor time that the next steps leave.
start_beside() {
	beside_log=$(mktemp)
	set -m # a process group of its own, to end it as a whole
	nice -n 19 "$@" </dev/null >"$beside_log" 2>&1 &
	beside_pid=$!
	set +m
	trap 'kill -- "-$beside_pid" 2>/dev/null || true; rm -f "$beside_log"' EXIT
}

await_beside() {
	local code=0
	wait "$beside_pid" || code=$?
	trap - EXIT
	cat "$beside_log"
	rm -f "$beside_log"
	return $code
}

# run_jobs [--list | JOB...]: calls the script's run_job for the given jobs, or for all in its array all_jobs.
run_jobs() {
	local job
	if [ "${1-}" = --list ]; then
		printf '%s\n' "${all_jobs[@]}"
		exit
	fi
	[ $# -gt 0 ] || set -- "${all_jobs[@]}"
	for job; do
		if ! printf '%s\n' "${all_jobs[@]}" | grep -Fx -- "$job" >/dev/null; then
			printf 'usage: %s [--list | JOB...]\n"%s" is none of the jobs: %s\n' "$0" "$job" "${all_jobs[*]}" >&2
			exit 2
		fi
	done
	step 'install what is missing' .ci/install
	finish_if_failed
	for job; do
		run_job "$job"
	done
	finish
}

# Generating changes nothing in the folder, committed or not. protoc's own version stands in the generated files and may differ.
generated() {
	local before code=0
	before=$(mktemp -d) || return 1
	cp -R proto "$before" && go generate ./proto && diff -ru -I '^// .*protoc ' "$before/proto" proto || code=1
	rm -rf "$before"
	return $code
}

formatted() {
	local files
	files=$(git ls-files --cached --others --exclude-standard '*.go' | grep -v '\.pb\.go$' | xargs gofmt -l) || return 1
	[ -z "$files" ] || { printf 'not formatted:\n%s\n' "$files"; return 1; }
}

sources() {
	step 'gofmt' formatted
	step 'go.mod is tidy' go mod tidy -diff
	step 'generated code is up to date' generated
	step 'go fix has nothing to change' go fix -diff ./...
	step 'golangci-lint and go vet' go run "$golangci" run
}

# by_layer WHO: reads a profile, which has a line "FILE:BLOCK STATEMENTS COUNT" for each test program that links the block.
by_layer() {
	printf '\n== statements that %s, without generated code\n' "$1"
	awk -v module="$(go list -m)/" '
		NR == 1 || $1 ~ /\.pb\.go:/ { next }
		{ statements[$1] = $2; runs[$1] += $3 }
		END {
			for (block in statements) {
				split(substr(block, length(module) + 1), path, "/")
				all[path[1]] += statements[block]
				if (runs[block]) covered[path[1]] += statements[block]
			}
			for (layer in all) printf "%-10s %5.1f %% of %d\n", layer, 100 * covered[layer] / all[layer], all[layer]
		}' | sort
}
