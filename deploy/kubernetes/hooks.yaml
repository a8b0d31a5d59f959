# Makes "kubectl rollout restart" a rolling restart without a pause:
#   kubectl patch statefulset cairnd --patch-file deploy/kubernetes/hooks.yaml
#   kubectl create poddisruptionbudget cairnd --selector app=cairnd --max-unavailable 1
#
# The image needs cairn, and deploy/node-hook as cairn-node-hook. The container needs CAIRND_NODE_ID, and http.listen on
# port 9404. Nodes must find each other before they are ready: the StatefulSet needs "podManagementPolicy: Parallel",
# and its Service "publishNotReadyAddresses: true".
spec:
  updateStrategy:
    type: RollingUpdate
  template:
    spec:
      terminationGracePeriodSeconds: 120 # a minute for the drain, and the node's own stop
      containers:
        - name: cairnd
          lifecycle:
            preStop:
              exec:
                command: [cairn-node-hook, stopping]
            postStart: # in the background, because the pod does not run until this command ends
              exec:
                command: [sh, -c, "cairn-node-hook started >/proc/1/fd/2 2>&1 &"]
          readinessProbe: # the next pod is restarted only when this one has caught up
            httpGet: {path: /ready, port: 9404}
            timeoutSeconds: 6
