#!/bin/sh
# An executable for "provider = command" (integrate/clouds.md), for an in-house API with three calls:
#
#     GET /addresses/ADDRESS    answers with the name of the node that has it
#     PUT and DELETE /addresses/ADDRESS/NODE
#
# command = "/usr/local/bin/cloud-command.sh https://network.example.com"; the credentials file has the token.
url=$1/addresses/$FAILOVERD_ADDRESS

# Sets $answer. The token goes by a pipe, because all users can see arguments.
ask()
{
        answer=$(echo "Authorization: Bearer $TOKEN" |
                curl -sS --proto-default https -H @- -w '%{http_code}' -X "$1" "$url$2") || exit 1
        case $answer in
        *200) answer=${answer%200} ;;
        *429) echo "too many requests" && exit 75 ;;
        *401 | *403) echo "the token is not accepted" && exit 77 ;;
        *) echo "$answer" && exit 1 ;;
        esac
}

case $2 in
status)
        ask GET ""
        if [ "$answer" = "$FAILOVERD_NODE" ]; then
                echo '{"state": "held", "preflight": true}'
        else
                echo '{"state": "not held", "preflight": true}'
        fi
        ;;
claim) ask PUT "/$FAILOVERD_NODE" ;;
release) ask DELETE "/$FAILOVERD_NODE" ;;
preflight) ask PUT "/$FAILOVERD_NODE?dry-run=1" ;;
*) exit 77 ;;
esac
