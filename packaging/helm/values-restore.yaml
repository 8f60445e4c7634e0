# Add this after values-cluster.yaml to restore each pod whose volume is empty.
# docs/operations/containers.md has the steps. Flags such as --at and --history go into the args below.
podTemplate:
  patch:
    # An init container with the server's image, variables and volumes.
    - {op: add, path: /spec/initContainers, value: [{name: restore}]}
    - {op: copy, from: /spec/containers/0/image, path: /spec/initContainers/0/image}
    - {op: copy, from: /spec/containers/0/env, path: /spec/initContainers/0/env}
    - {op: copy, from: /spec/containers/0/volumeMounts, path: /spec/initContainers/0/volumeMounts}
    - {op: copy, from: /spec/containers/0/securityContext, path: /spec/initContainers/0/securityContext}
    - op: add
      path: /spec/initContainers/0/command
      value:
        - sh
        - -ec
        - echo "${STORE_KEY:+key = \$STORE_KEY}" >/var/run/nats/store-key.conf; exec holdwater "$@"
        - start
    - op: add
      path: /spec/initContainers/0/args
      value: [restore, -c, /etc/nats-config/nats.conf, --if-empty]
