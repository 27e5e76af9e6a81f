# Reads a heading and rows of x,y. Prints the least-squares line and the largest distance of a point from it.
NR > 1 {
  n++; x[n] = $1; y[n] = $2
  sumX += $1; sumY += $2; sumXX += $1 * $1; sumXY += $1 * $2
}
END {
  slope = (n * sumXY - sumX * sumY) / (n * sumXX - sumX * sumX)
  intercept = (sumY - slope * sumX) / n
  for (i = 1; i <= n; i++) {
    square = (y[i] - intercept - slope * x[i]) ^ 2
    if (square > largest) largest = square
  }
  printf "%s: y = %.2f + %.2f x, largest residual %.2f\n", FILENAME, intercept, slope, sqrt(largest)
}
