# Three nodes with TLS and authentication, for Kubernetes 1.31 or newer. deploy/site/containers.md has the steps.
apiVersion: v1
kind: Service
metadata:
  name: cairn
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no node is ready before the seeds have met
  selector: {app: cairn}
  ports:
    - {name: client, port: 7400}
    - {name: peer, port: 7500}
    - {name: kafka, port: 9092}
    - {name: https, port: 9404}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: cairn}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn
spec:
  serviceName: cairn
  replicas: 3
  ordinals: {start: 1} # the pod's number is the node's id
  podManagementPolicy: Parallel # the first pod cannot become ready alone
  updateStrategy: {type: RollingUpdate} # one pod at a time
  minReadySeconds: 5
  selector:
    matchLabels: {app: cairn}
  template:
    metadata:
      labels: {app: cairn}
    spec:
      terminationGracePeriodSeconds: 120 # a minute for the drain, and the node's own stop
      enableServiceLinks: false
      automountServiceAccountToken: false
      shareProcessNamespace: true # so that the pod's first process collects the hook that ran in the background
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: cairn}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: cairn}
      containers:
        - name: cairnd
          image: localhost/cairn:latest
          imagePullPolicy: IfNotPresent
          env:
            - name: CAIRND_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: CAIRND_NODE_RACK # empty where Kubernetes does not copy this label to pods
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: DOMAIN, value: "cairn.$(NAMESPACE).svc"}
            - {name: HOST, value: "cairn-$(CAIRND_NODE_ID).$(DOMAIN)"}
            - name: CAIRND_CLUSTER_SEEDS
              value: 1@cairn-1.$(DOMAIN):7500,2@cairn-2.$(DOMAIN):7500,3@cairn-3.$(DOMAIN):7500
            - {name: CAIRND_PEER_LISTEN, value: "0.0.0.0:7500"}
            - {name: CAIRND_PEER_ADVERTISED, value: "$(HOST):7500"}
            - {name: CAIRND_LISTENERS, value: "client@0.0.0.0:7400"}
            - {name: CAIRND_KAFKA_LISTENERS, value: "kafka@0.0.0.0:9092"}
            - {name: CAIRND_ADVERTISED_LISTENERS, value: "client@$(HOST):7400,kafka@$(HOST):9092"}
            - {name: CAIRND_HTTP_LISTEN, value: "0.0.0.0:9404"}
            - {name: CAIRND_TLS_DIR, value: "/etc/cairn/tls/$(CAIRND_NODE_ID)"}
            - {name: CAIRND_DATA_DIR, value: /var/lib/cairn/data} # the volume itself belongs to root
            - {name: CAIRND_LOG_MAX_BYTES, value: 80G}
            - {name: CAIRN_BOOTSTRAP, value: "unix:$(CAIRND_DATA_DIR)/admin.sock"}
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7500}
            - {name: kafka, containerPort: 9092}
            - {name: https, containerPort: 9404}
          resources: # no limit for the CPU: a throttled node misses its heartbeats
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          lifecycle:
            preStop:
              exec:
                command: [cairn-node-hook, stopping]
            postStart: # in the background, because the pod does not run until this command ends
              exec:
                command: [sh, -c, "cairn-node-hook started >/dev/null 2>&1 &"]
          # The next pod goes only when this one has caught up. There is no liveness probe: a node ends by itself when
          # it cannot go on, and a probe could kill all nodes at once.
          readinessProbe:
            httpGet: {path: /ready, port: 9404, scheme: HTTPS}
            timeoutSeconds: 6
          volumeMounts:
            - {name: data, mountPath: /var/lib/cairn}
            - {name: tls-1, mountPath: /etc/cairn/tls/1, readOnly: true}
            - {name: tls-2, mountPath: /etc/cairn/tls/2, readOnly: true}
            - {name: tls-3, mountPath: /etc/cairn/tls/3, readOnly: true}
      volumes:
        - {name: tls-1, secret: {secretName: cairn-tls-1, defaultMode: 0440}}
        - {name: tls-2, secret: {secretName: cairn-tls-2, defaultMode: 0440}}
        - {name: tls-3, secret: {secretName: cairn-tls-3, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
