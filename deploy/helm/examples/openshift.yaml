# OpenShift assigns a user and an fsGroup from the project's range, and refuses pods that name others.
# Add this file to any other example with a second -f.
openShift: true
