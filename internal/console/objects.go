package console

func (s *Server) routeBuckets() {}
