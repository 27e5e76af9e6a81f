import os
import pathlib
import time

import submitit


class Resumable(submitit.helpers.Checkpointable):
    runs = 0

    def __call__(self):
        self.runs += 1
        if self.runs == 1:
            pathlib.Path("started").touch()
            time.sleep(600)
        return self.runs, os.environ["SLURM_JOB_ID"]


executor = submitit.AutoExecutor(folder="logs")
executor.update_parameters(timeout_min=10)
job = executor.submit(Resumable())
elements = executor.map_array(pow, [2, 3], [3, 2])
while not (os.path.exists("started") and job.get_info()["State"] == "RUNNING"):
    time.sleep(0.5)
# Sends the signal that precedes a time limit. The job saves itself and calls `scontrol requeue`.
job._interrupt(timeout=True)
print(executor.cluster, [element.result() for element in elements], job.result() == (2, job.job_id))
