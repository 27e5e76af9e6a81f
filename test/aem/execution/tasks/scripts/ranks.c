#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>

/* Adds up the ranks, and writes the sum and the unit's index to the file PREFIX-RANK. */
int main(int argc, char **argv) {
  int rank, size, sum;
  char name[4096];
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &size);
  MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
  snprintf(name, sizeof name, "%s-%d", argv[1], rank);
  FILE *file = fopen(name, "w");
  fprintf(file, "rank %d of %d, sum %d, unit %s\n", rank, size, sum, getenv("ROOST_INDEX"));
  fclose(file);
  return MPI_Finalize();
}
