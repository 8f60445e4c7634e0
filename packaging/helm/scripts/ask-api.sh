# ask_api METHOD PATH: sends the standard input to the namespace's part of the Kubernetes API, and prints the HTTP status.
ask_api() {
    curl --silent --show-error --max-time 60 --cacert "$ACCOUNT/ca.crt" --oauth2-bearer "$(cat "$ACCOUNT/token")" \
        --request "$1" --json @- --output /dev/null --write-out '%{http_code}' "$API/$2"
}
