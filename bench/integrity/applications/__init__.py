"""Real applications in the workload. Their own checks and their acknowledged commits judge them."""
