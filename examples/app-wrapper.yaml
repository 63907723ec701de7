# A PyTorchJob and a Job in one AppWrapper. app_wrapper.py teaches gangsched this kind.
apiVersion: workload.codeflare.dev/v1beta2
kind: AppWrapper
metadata: {name: tune}
spec:
  components:
  - template:
      apiVersion: kubeflow.org/v1
      kind: PyTorchJob
      metadata: {name: train}
      spec:
        pytorchReplicaSpecs:
          Worker:
            replicas: 2
            template:
              metadata: {annotations: {gangsched.dev/duration: 100s}}
              spec:
                containers: [{name: pytorch, image: train, resources: {limits: {nvidia.com/gpu: 4}}}]
  - template:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: evaluate}
      spec:
        completions: 2
        template:
          metadata: {annotations: {gangsched.dev/duration: 70s}}
          spec:
            restartPolicy: Never
            containers: [{name: main, image: evaluate, resources: {limits: {nvidia.com/gpu: 4}}}]
