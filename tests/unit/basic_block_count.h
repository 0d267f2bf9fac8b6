/* Measures work without a clock. Code that is compiled with -fsanitize-coverage=trace-pc calls the
 * function below in each basic block, so the count is the same on every run and under any load.
 * Include this in one file of the test program, which itself must be compiled without that flag. */
#ifndef TESTS_BASIC_BLOCK_COUNT_H
#define TESTS_BASIC_BLOCK_COUNT_H

#include <stdint.h>

static uint64_t basic_blocks;

void __sanitizer_cov_trace_pc(void);

void __sanitizer_cov_trace_pc(void)
{
    basic_blocks++;
}

#endif
