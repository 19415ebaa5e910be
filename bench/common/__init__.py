"""What all benchmarks share: arguments, statistics, reports and clean-up."""
