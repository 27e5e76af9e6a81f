import os

from dask_jobqueue import SLURMCluster
from distributed import Client

if __name__ == "__main__":
    options = {"host": "127.0.0.1", "dashboard": False, "dashboard_address": "127.0.0.1:0"}
    with SLURMCluster(cores=1, memory="2GB", nanny=False, scheduler_options=options) as cluster, Client(cluster) as client:
        cluster.scale(jobs=1)
        total = client.submit(sum, client.map(abs, range(-4, 0))).result()
        (job_id,) = (worker.job_id for worker in cluster.workers.values())
        print(total, client.submit(os.getenv, "SLURM_JOB_ID").result() == job_id)
