# A cluster of three nodes with TLS. It needs two secrets: see ../docs/containers.md.

# The names of the pods.
apiVersion: v1
kind: Service
metadata:
  name: concord
spec:
  clusterIP: None
  # A node becomes ready only after it has reached the others.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: concord
  ports:
    - { name: clients, port: 6379, targetPort: clients }
    - { name: peers, port: 7379, targetPort: peers }
    - { name: metrics, port: 9121, targetPort: metrics }
---
# The address for clients. It routes to ready nodes only.
apiVersion: v1
kind: Service
metadata:
  name: concord-client
spec:
  selector:
    app.kubernetes.io/name: concord
  ports:
    - { name: clients, port: 6379, targetPort: clients }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: concord
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: concord
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: concord
spec:
  serviceName: concord
  # Scale here, and not with `kubectl scale`: the next `kubectl apply` would undo that.
  # To shrink, first remove the nodes with `ctl remove`, and afterwards delete their claims.
  replicas: 3
  # An ordered start would wait for ever, because one pod alone is never ready.
  podManagementPolicy: Parallel
  # An extra pause in a rollout. Many versions of Kubernetes ignore it with `Parallel`, which is
  # safe: a ready node has caught up.
  minReadySeconds: 10
  # Keep the default retention policy for claims, so that scaling to 0 only pauses the cluster.
  selector:
    matchLabels:
      app.kubernetes.io/name: concord
  template:
    metadata:
      labels:
        app.kubernetes.io/name: concord
    spec:
      # The variables of service links would also begin with CONCORD_.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: concord
      containers:
        - name: concord
          # From a release before 0.2.0, a rollout would hang: first scale to 0, as the guide says.
          image: concord-server
          imagePullPolicy: IfNotPresent
          args: [serve]
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: DOMAIN
              value: concord.$(NAMESPACE).svc.cluster.local
            # This list stays the same when the number of replicas changes.
            - name: CONCORD_INITIAL_MEMBERS
              value: concord-0.$(DOMAIN),concord-1.$(DOMAIN),concord-2.$(DOMAIN)
            # Set this after the first start, from `redis-cli cluster id`: no pod then founds a second cluster.
            - name: CONCORD_CLUSTER_ID
              value: ""
            - name: CONCORD_ADVERTISE
              value: $(POD).$(DOMAIN)
            # The node that `ctl` connects to when it runs in this pod.
            - name: CONCORD_SERVER
              value: $(POD).$(DOMAIN):6379
            - name: CONCORD_MEMORY_MAX
              value: 256Mi
            - name: CONCORD_PASSWORD_FILE
              value: /etc/concord/password/password
            - name: CONCORD_TLS_CA
              value: /etc/concord/tls/ca.crt
            - name: CONCORD_TLS_CERT
              value: /etc/concord/tls/tls.crt
            - name: CONCORD_TLS_KEY
              value: /etc/concord/tls/tls.key
          ports:
            - { name: clients, containerPort: 6379 }
            - { name: peers, containerPort: 7379 }
            - { name: metrics, containerPort: 9121 }
          # Liveness does not depend on the other nodes, and holds while a long log is read.
          livenessProbe:
            httpGet: { path: /live, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A long command fails it on all pods for up to twice the step limit of 10 s.
          readinessProbe:
            httpGet: { path: /ready, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 12
          resources:
            # CONCORD_MEMORY_MAX limits only the keys. Four times as much covers a leader with two slow followers.
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: password, mountPath: /etc/concord/password, readOnly: true }
            - { name: tls, mountPath: /etc/concord/tls, readOnly: true }
      volumes:
        - name: password
          secret: { secretName: concord-password }
        - name: tls
          secret: { secretName: concord-tls }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 4Gi }
