# 'atoll init' and 'atoll join' write this file for you, unless you have edited it.
# Or, by hand, add one line on the first node, and take it out again once that runs:
#     bootstrap: true
# Add two on every other node, with the output of 'atoll node token create' in that file:
#     join: [FIRST-NODE:5100]
#     token-file: /etc/atoll/join.token
# Add one more on a node that is only to vote (docs/requirements.md#two-rooms-and-a-witness):
#     witness: true
# Then: systemctl enable --now atoll. More is in /usr/share/doc/atoll/docs/install.md.

