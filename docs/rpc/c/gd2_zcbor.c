/* zcbor's library and generated codecs. They form one unit so that their compiler warnings can be disabled here. Written by docs.rpc.codegen: do not edit. */
#pragma GCC diagnostic ignored "-Wtype-limits"
#pragma GCC diagnostic ignored "-Wunused-but-set-variable"

#include "zcbor_common.c"
#include "zcbor_decode.c"
#include "zcbor_encode.c"

#include "gd2_messages_decode.c"
#undef log_result
#include "gd2_messages_encode.c"
