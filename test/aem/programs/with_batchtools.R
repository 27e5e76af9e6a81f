library(batchtools)

registry <- makeRegistry("registry", seed = 1)
registry$cluster.functions <- makeClusterFunctionsSlurm("slurm-simple", scheduler.latency = 0)
# roost has a note about the partition.
registry$default.resources <- list(walltime = 600, memory = 1024, ncpus = 1, partition = "short")
jobs <- batchMap(function(x) if (x == 3) Sys.sleep(600) else x^2, x = 1:3)

submitJobs(data.frame(job.id = 1:2, chunk = 1), resources = list(chunks.as.arrayjobs = TRUE))
submitJobs(3)
stopifnot(waitForJobs(1:2, sleep = 2))
while (nrow(findRunning(3)) == 0) {
  stopifnot(nrow(findOnSystem(3)) == 1)
  Sys.sleep(1)
}
cat(unlist(reduceResultsList(1:2)), nrow(findExpired()), killJobs(3)$killed, fill = TRUE)
