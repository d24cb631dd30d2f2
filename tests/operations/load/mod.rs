//! Load: many clients, slow clients and large groups disturb nobody else.
mod connection_storm;
mod large_groups;
mod overload;
mod slow_clients;
